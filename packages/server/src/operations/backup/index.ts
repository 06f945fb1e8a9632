export { OfflineStore } from "../offline/offline-store.ts";
export { planFromArchive } from "./archive-source.ts";
