/** Converting a stopped member's store to another engine, for the server and for kvorumutl. */
export { type ConvertOptions, convertDataDir } from "./convert-data-dir.js";
export type { DiskSpace } from "./disk-space.js";
export type { ConversionPlan, ConversionReport } from "./plan.js";
export { describeStatus } from "./progress.js";
