export { type RepairReport, repairDataDir } from "./repair-data-dir.js";
export { planFromSnapshot } from "./sources/snapshot-source.js";
export type { Plan, PlanContext, SourceContext } from "./sources/source.js";
