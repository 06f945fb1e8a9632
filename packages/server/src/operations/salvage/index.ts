export type { Losses } from "./begin-history.ts";
export type { RevisionRange } from "./lost-revisions.ts";
export type { Origins, SalvageReport } from "./salvage.ts";
export { salvageDataDir } from "./salvage-data-dir.ts";
