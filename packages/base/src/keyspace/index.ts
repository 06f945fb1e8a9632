// Work on keys and their history without IO, shared by the server, the clients and the browser.

// The target of a revert. A browser can't load the package's main entry, which has it too.
export { parseTime } from "../text/parse-time.ts";
export { type KeySpan, type PageReader, readKeys, type StoredKey } from "./read-keys.ts";
export {
  Revert,
  type RevertAction,
  type RevertChange,
  type RevertPlan,
  type RevertProblem,
  type RevertProgress,
  type RevertStore,
  type RevertWrite,
} from "./revert.ts";
export { SeenHistory } from "./seen-history.ts";
export { type Slowed, sumSlowed } from "./slowed-sum.ts";
export {
  BYTES_PER_REQUEST,
  isRemainder,
  PREFIX_SEGMENTS_MAX,
  parentOfPrefix,
  trafficWeight,
} from "./traffic-ranking.ts";
export {
  sumCounts,
  sumTrafficRows,
  TRAFFIC_COUNTS,
  type TrafficCounts,
  type TrafficList,
  type TrafficRow,
} from "./traffic-sum.ts";
export { type PrefixUsage, type Usage, UsageTally } from "./usage-tally.ts";
