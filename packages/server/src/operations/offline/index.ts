export { defragmentDataDir, type OpenedToDefragment } from "./defragment-data-dir.ts";
export { type ExportOptions, type ExportReport, exportStore } from "./export-store.ts";
export type { ReplayOptions } from "./replayed-store.ts";
export type { StoppedStoreLocation } from "./stopped-store.ts";
