export type RepairErrorCode =
  | "UNAVAILABLE" // the source has no suitable store now, but may have one later
  | "LEADERLESS" // the peer has no leader, and no proof that it shares this member's Raft log
  | "UNSUITABLE" // the source will never have a suitable store
  | "REFUSED"; // the member was not repaired; the message says why and what to do

export class RepairError extends Error {
  override readonly name = "RepairError";
  readonly code: RepairErrorCode;

  constructor(code: RepairErrorCode, message: string, options?: { readonly cause: unknown }) {
    super(message, options);
    this.code = code;
  }
}
