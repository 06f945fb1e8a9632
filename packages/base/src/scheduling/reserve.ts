/**
 * Whether a client may draw on the reserve of a budget that is spent: it may hold up to a quarter of
 * what is still free. So each greedy client takes at most a fifth of what it finds, and a client
 * that holds less than those is served after them. Network switches share their buffers by this
 * rule, and call it a dynamic threshold.
 * @param use.held what the client would hold in all, inside and outside the reserve
 * @param use.free what would be left of the reserve, in the same unit
 */
export function fitsReserve(use: { readonly held: number; readonly free: number }): boolean {
  return use.held <= use.free / 4;
}
