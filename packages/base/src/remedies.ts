/** The remedy for a store that is lost or corrupt beside an intact WAL. */
export const REPAIR_MEMBER =
  "repair or replace this member (docs/operations/recovery.md#a-corrupt-store)";

/** The remedy for a lost or corrupt WAL, which alone has the member's votes and acknowledgements. */
export const REPLACE_MEMBER =
  "replace this member, or restore the whole cluster from a snapshot " +
  "(docs/operations/recovery.md#replacing-a-member)";

/** Follows `REPLACE_MEMBER` where the store may be newer than any snapshot. */
export const SALVAGE_MEMBER =
  "If no other member has the data, salvage them with kvorumutl accept " +
  "(docs/operations/recovery.md#salvage)";

/** The options of an error that says what to do. */
export interface RemedyOptions {
  readonly cause?: unknown;
  /** What the operator should do. It ends the message, and is left out where a repair does it. */
  readonly remedy?: string | undefined;
}

/** The message of an error with this remedy. One that is passed on ends with it already. */
export function withRemedy(message: string, remedy: string | undefined): string {
  return remedy === undefined || message.endsWith(remedy) ? message : `${message}; ${remedy}`;
}

/** What an error says is wrong. An engine module may put `REPAIR_MEMBER` into its message itself. */
export function withoutRemedy(error: Error & Pick<RemedyOptions, "remedy">): string {
  return error.message.replace(`; ${error.remedy ?? REPAIR_MEMBER}`, "");
}
