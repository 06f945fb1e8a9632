/** The steps of a round, in their order: the workloads of the JSON report, with their titles. */
export const ENGINE_STEPS = {
  "commit-many": "full commits into a new store",
  get: "gets of random revisions",
  scan: "scans of all revisions",
  "get-beside-commits": "gets of random revisions beside paced commits",
  reopen: "opening the store and scanning it, as at a restart",
  "commit-one": "commits of one record, one at a time",
  delete: "deletion of three revisions in four, as in a compaction",
  defragment: "defragmentation after that deletion",
} as const;

export type EngineStep = keyof typeof ENGINE_STEPS;
