export { defragmentDataDir, type OpenedToDefragment } from "./defragment-data-dir.js";
export { type ExportOptions, type ExportReport, exportStore } from "./export-store.js";
export type { ReplayOptions } from "./replayed-store.js";
export type { StoppedStoreLocation } from "./stopped-store.js";
