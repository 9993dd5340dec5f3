/*
 * Preloaded into User-mode Linux 6.12, which has a fixed buffer for a process's vector registers. On processors with
 * AMX, ptrace refuses a buffer that small. No process can use those registers there, so zeros complete it.
 */
#include <dlfcn.h>
#include <errno.h>
#include <linux/ptrace.h>
#include <string.h>
#include <sys/uio.h>

static long (*original)(int, int, void *, void *);

__attribute__((constructor)) static void find_original(void)
{
	original = dlsym(RTLD_NEXT, "ptrace");
}

long ptrace(int request, int pid, void *address, struct iovec *data)
{
	static char registers[16384];
	long result = original(request, pid, address, data);

	if (result == 0 || request != PTRACE_SETREGSET || errno != EFAULT)
		return result;
	memcpy(registers, data->iov_base, data->iov_len);
	return original(request, pid, address, &(struct iovec){ registers, sizeof(registers) });
}
