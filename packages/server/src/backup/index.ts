export { OfflineStore, type OfflineStoreOptions } from "../repair/offline-store.js";
export { planFromArchive } from "./archive-source.js";
export { type ExportOptions, type ExportReport, exportStore } from "./export-store.js";
export { type ReplayedStore, type ReplayOptions, withReplayedStore } from "./replayed-store.js";
