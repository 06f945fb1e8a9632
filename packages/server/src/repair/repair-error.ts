export type RepairErrorCode =
  | "UNAVAILABLE" // the source has no suitable store now, but may have one later
  | "LEADERLESS" // as "UNAVAILABLE", but it takes a leader to vouch for the donor
  | "UNSUITABLE" // the source never will
  | "REFUSED"; // the member was not repaired; the message says why and what to do

export class RepairError extends Error {
  override readonly name = "RepairError";
  readonly code: RepairErrorCode;

  constructor(code: RepairErrorCode, message: string, options?: { readonly cause: unknown }) {
    super(message, options);
    this.code = code;
  }
}
