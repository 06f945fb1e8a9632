/** The remedy for a store that is lost or corrupt beside an intact WAL. */
export const REPAIR_MEMBER = "repair or replace this member (docs/operations/repair.md)";

/** The remedy for a lost or corrupt WAL, which alone has the member's votes and acknowledgements. */
export const REPLACE_MEMBER =
  "replace this member, or restore the whole cluster from a snapshot (docs/operations.md)";
