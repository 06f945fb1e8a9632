export type { CallStream, InProcessCarrier, StreamOwner } from "../transport/carrier.js";
export { readMetrics } from "./read-metrics.js";
export { Relay, type RelayedStream } from "./relay.js";
