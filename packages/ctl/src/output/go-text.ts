/** Texts as Go's fmt package prints them. */

/** `%016x`, with the sign of a negative id in front as Go prints an int64. */
export function hex16(id: bigint): string {
  return id < 0n ? `-${(-id).toString(16).padStart(15, "0")}` : id.toString(16).padStart(16, "0");
}

/** `%16x` of an unsigned id: padded with spaces. */
export function padded16(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, " ");
}
