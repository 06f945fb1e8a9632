import type { Metadata } from "@kvorum/grpc";

/** The metadata that marks the console's own polling. `kvorumctl top` gives it a separate row. */
export const POLLING = "kvorum-console";

/** The same metadata, marked as the console's polling. */
export function markAsPolling(metadata: Metadata): Metadata {
  return {
    get: (name) => (name === POLLING ? "1" : metadata.get(name)),
    getAll: (name) => (name === POLLING ? ["1"] : metadata.getAll(name)),
  };
}
