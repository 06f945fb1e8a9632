/**
 * How long a peer may take to tell its version. A member that is itself adopting accepts the
 * connection and never responds, so this adds to the start. etcd responds from memory.
 */
export const PEER_VERSION_TIMEOUT_MS = 3_000;
