/** Converting a stopped member's store to another engine, for the server and for kvorumutl. */
export { type ConvertOptions, convertDataDir } from "./convert-data-dir.ts";
export type { DiskSpace } from "./disk-space.ts";
export type { ConversionPlan, ConversionReport } from "./plan.ts";
export { describeStatus } from "./progress.ts";
