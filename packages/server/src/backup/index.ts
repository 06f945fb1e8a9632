export { planFromArchive } from "./archive-source.js";
export { OfflineStore, type OfflineStoreOptions } from "./offline-store.js";
