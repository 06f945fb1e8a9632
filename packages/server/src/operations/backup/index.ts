export { OfflineStore } from "../repair/offline-store.js";
export { planFromArchive } from "./archive-source.js";
export { type ExportOptions, type ExportReport, exportStore } from "./export-store.js";
export type { ReplayOptions } from "./replayed-store.js";
