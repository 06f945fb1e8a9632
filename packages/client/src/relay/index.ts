export { readMetrics } from "./read-metrics.js";
export { Relay, type RelayedStream } from "./relay.js";
