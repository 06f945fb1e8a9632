/**
 * The remedy for a member whose files are lost or corrupt. A backup can't repair one member of
 * several: a restore begins a new Raft log, and with the old log the member would apply entries
 * twice.
 */
export const REPLACE_MEMBER =
  "replace this member, or restore the whole cluster from a snapshot (docs/operations.md)";
