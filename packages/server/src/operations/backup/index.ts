export { OfflineStore } from "../offline/offline-store.js";
export { planFromArchive } from "./archive-source.js";
