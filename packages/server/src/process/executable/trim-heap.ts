import { messageOf } from "@kvorum/base";
import { loadNativeLibrary } from "@kvorum/base/node";

/**
 * Returns the free pages inside the C library's heap to the system, which otherwise gets back only
 * those at the heap's end. Threads, compilers and buffers leave 10 MB there after a start, and more
 * after a load.
 * @returns the reason if that is not possible: only glibc can do it, and Node has no call for it
 */
export function trimHeap(): string | undefined {
  if (process.platform !== "linux") return `${process.platform} has no malloc_trim`;
  try {
    loadNativeLibrary(null).func("int malloc_trim(size_t)")(0);
    return undefined;
  } catch (error) {
    return messageOf(error).split("\n", 1)[0];
  }
}
