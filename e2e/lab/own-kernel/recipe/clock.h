/*
 * A clock without a system call. QEMU, Node and Go read it constantly, and system calls are slow in User-mode Linux.
 * The kernel samples the time at each return to a process. The vDSO extrapolates from there with a rate that is
 * slightly too low, so the time never goes back.
 */
struct sample {
	unsigned long cycles, ns[2] /* by clock id */, rate /* nanoseconds in 2^20 cycles */;
};

#define SAMPLE_IN(page) ((volatile struct sample *)(((unsigned long)(page) | 4095) + 1) - 1)

static inline unsigned long cycles_now(void)
{
	asm volatile("lfence" ::: "memory");
	return __builtin_ia32_rdtsc();
}

#ifdef IN_VDSO
static int read_clock(clockid_t clock, struct __kernel_old_timespec *time)
{
	volatile struct sample *sample;
	unsigned long here, cycles, ns;

	asm("lea 0(%%rip), %0" : "=r"(here));
	sample = SAMPLE_IN(here);
	if ((unsigned)clock > CLOCK_MONOTONIC || !sample->rate)
		return 0;
	do {
		cycles = sample->cycles;
		ns = sample->ns[clock] + ((cycles_now() - cycles) * sample->rate >> 20);
	} while (cycles != sample->cycles);
	time->tv_sec = ns / 1000000000;
	time->tv_nsec = ns % 1000000000;
	return 1;
}
#else
void sample_clock(void);
void sample_clock(void)
{
	static unsigned long first_cycles, first_ns;
	volatile struct sample *sample = SAMPLE_IN(page_address(*vdsop));

	if (!first_cycles) {
		first_cycles = cycles_now();
		first_ns = ktime_get_ns();
		sample->rate = 0;
	}
	sample->ns[CLOCK_REALTIME] = ktime_get_real_ns();
	sample->ns[CLOCK_MONOTONIC] = ktime_get_ns();
	sample->cycles = cycles_now();
	if (sample->cycles - first_cycles > 1UL << 31)
		sample->rate = (sample->ns[CLOCK_MONOTONIC] - first_ns) / (((sample->cycles - first_cycles) >> 20) + 1) * 999 / 1000;
}
#endif
