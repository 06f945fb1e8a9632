export { OfflineStore, type OfflineStoreOptions } from "./offline-store.js";
