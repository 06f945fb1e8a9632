/** Available from Node 21 on. */
interface Transferable {
  transfer?(bytes: number): ArrayBuffer;
}

/**
 * Frees a Buffer's whole ArrayBuffer at once, which empties the Buffer. Left to the GC, every 64 MB
 * of blocks or batches cost a full collection. Does nothing in Node 20, or for pooled Buffers.
 */
export function freeMemory({ buffer }: Uint8Array): void {
  if (buffer.byteLength > 2 * Buffer.poolSize) (buffer as Transferable).transfer?.(0);
}
