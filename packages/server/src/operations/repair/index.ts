export { type RepairReport, repairDataDir } from "./repair-data-dir.ts";
export { planFromSnapshot } from "./sources/snapshot-source.ts";
export type { Plan, PlanContext, SourceContext } from "./sources/source.ts";
