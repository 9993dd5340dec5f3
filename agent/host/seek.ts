/** lseek(2), which Node lacks. It loads a native module, so import it on demand. */
import koffi from "koffi";

const WHENCE = { End: 2, Data: 3, Hole: 4 } as const;
const lseek = koffi.load("libc.so.6").func("lseek", "int64_t", ["int", "int64_t", "int"]);

/** @returns the new offset, or the negated errno */
export function seek(descriptor: number, offset: number, whence: keyof typeof WHENCE): Promise<number> {
  return new Promise((resolve, reject) => {
    lseek.async(descriptor, offset, WHENCE[whence], (error: unknown, result: number | bigint) =>
      error ? reject(error) : resolve(result < 0 ? -koffi.errno() || -1 : Number(result)),
    );
  });
}
