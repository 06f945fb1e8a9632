/** What Node has from 21 on. */
interface Transferable {
  transfer?(bytes: number): ArrayBuffer;
}

/**
 * Frees all of the memory that `bytes` lie in, at once; they are empty afterwards. Left to the collector,
 * each 64 MB of blocks or batches cost a full collection. Does nothing in Node 20, and with Node's pool.
 */
export function freeMemory({ buffer }: Buffer): void {
  if (buffer.byteLength > 2 * Buffer.poolSize) (buffer as Transferable).transfer?.(0);
}
