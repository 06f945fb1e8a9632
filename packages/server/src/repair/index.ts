export { type RepairReport, repairDataDir } from "./repair-data-dir.js";
export { planFromSnapshot } from "./snapshot-source.js";
export type { Plan, PlanContext } from "./source.js";
