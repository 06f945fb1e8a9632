export type { CallStream, StreamOwner } from "../transport/carrier.js";
export type { InProcessCarrier } from "../transport/channel.js";
export { readMetrics } from "./read-metrics.js";
export { Relay, type RelayedStream } from "./relay.js";
