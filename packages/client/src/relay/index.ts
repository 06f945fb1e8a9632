export type { CallStream, InProcessCarrier, StreamOwner } from "../transport/carrier.ts";
export { readMetrics } from "./read-metrics.ts";
export { Relay, type RelayedStream } from "./relay.ts";
