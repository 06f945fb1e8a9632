export type { Losses } from "./begin-history.js";
export type { RevisionRange } from "./lost-revisions.js";
export type { Origins, SalvageReport } from "./salvage.js";
export { salvageDataDir } from "./salvage-data-dir.js";
