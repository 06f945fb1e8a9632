/** The digest of a store, which `mvcc` keeps and the scan threads compare. It loads no engine. */
export { BUCKETS } from "../../port/port.ts";
export {
  CONSISTENT_INDEX_BYTES,
  CONSISTENT_INDEX_KEY,
  isConsistentIndex,
  StoreDigest,
} from "./store-digest.ts";
export {
  comparedBatches,
  readConsistentIndex,
  scanWithoutDigest,
  verifiedScan,
} from "./verified-scan.ts";
