/** Limits and periods of the client; the sources are the defaults of etcd's clientv3. */
export const limits = {
  /** The most that gRPC's header can express, 99,999,999 hours. A longer timeout is infinite. */
  timeoutMsMax: 99_999_999 * 3_600_000,
  /** Attempts of one request that may have reached a server; clientv3's defaultUnaryMaxRetries. */
  attemptsMax: 100,
  /**
   * Logins per request, while changes to users or roles keep invalidating the token. Own figure.
   */
  tokenRenewalsMax: 20,
  /** Wait after every endpoint has failed once; clientv3's defaultBackoffWaitBetween. */
  retryWaitMs: 25,
  /** The wait doubles with each round up to this. */
  retryWaitMsMax: 250,
  /** Interval between retry rounds, over all calls. Source: 400 a second took a third of a core. */
  retryGapMs: 10,
  /** The burst of retries allowed after a quiet period. Own figure. */
  retriesAtOnceMax: 25,
  /** How long a request without a deadline tries endpoints that refuse. */
  dialTimeoutMs: 2_000,
  /** The deadline of a dial, with its lookup and handshakes; grpc-go's MinConnectTimeout. */
  connectTimeoutMs: 20_000,
  /** A connection without calls is closed after this time; gRPC's default idle timeout. */
  idleMs: 30 * 60_000,
  /**
   * Calls in flight on one connection; more wait in the client. nghttp2 1.71 ends a session with
   * 5,000 unsent frames, and a call may have two: its headers and its reset.
   */
  openCallsMax: 1_000,
  /**
   * A connection is also replaced after this many cancelled calls. With its open calls, that keeps it
   * below those 5,000 frames. nghttp2 1.71 also ends a session after 10,000 header blocks for streams
   * that were reset, and each late response has two.
   */
  resetsPerConnectionMax: 1_000,
  /** A connection that was idle for this long is checked at its next call; as in HikariCP. */
  idleCheckMs: 500,
  /** How much longer that check may take than the connection's dial did. Own figure. */
  idleCheckTimeoutMs: 500,
  /** A connection is replaced after this many calls, before HTTP/2's stream ids run out at 2^30. */
  callsPerConnectionMax: 1_000_000_000,
  /** How long an endpoint or address may take to connect before the next is dialed; RFC 8305. */
  nextDialMs: 250,
  /** A silent endpoint is left out for this long; doubled with each probe. */
  silentPauseMs: 1_000,
  silentPauseMsMax: 30_000,
  /** How often a lock or campaign reads the key that it also watches. */
  queueCheckMs: 15_000,
  /** A holder watches its own key after this time. A watch adds 40 % to the cost of a short lock. */
  ownKeyWatchDelayMs: 100,
  /** Time-out of a probe; no longer than the pause that follows it. */
  probeTimeoutMs: 2_000,
  /** clientv3's defaultClientMaxSendSize */
  sendBytesMax: 2 * 1024 ** 2,
  /**
   * The receive window, per call and per connection. HTTP/2 starts with 64 KiB per round trip;
   * grpc-go widens that automatically up to 16 MiB, but Node does not.
   */
  receiveWindowBytes: 4 * 1024 ** 2,
  /** gRPC's floor for client pings; a server closes connections that ping more often. */
  keepaliveTimeMs: 10_000,
  /** etcdctl's --keepalive-timeout */
  keepaliveTimeoutMs: 6_000,
  /** After a stream that has served for this long, each endpoint is tried at once. Own figure. */
  steadyStreamMs: 1_000,
  /** First wait for a watch or keepalive stream once those tries have failed; doubled each time. */
  reopenWaitMs: 50,
  reopenWaitMsMax: 3_000,
  /** A stream that stays down is reported after this long, which outlasts an election. */
  outageWarningMs: 5_000,
  /** The report is repeated at this interval. */
  outageReminderMs: 60_000,
  /** The longest wait for a new keepalive stream, as leases run out meanwhile; clientv3: 500 ms. */
  renewalReopenWaitMsMax: 250,
  /** The longest wait before an endpoint is dialed again. Leases keep running out meanwhile. */
  redialWaitMsMax: 500,
  /** A new watch stream asks for progress after this time; doubled each time. Own figure. */
  firstProgressMs: 250,
  /** The longest time between such requests: half of nginx's default `grpc_read_timeout`. */
  progressMsMax: 30_000,
  /** Memory of the responses that one watcher may leave unread before it is taken off its stream. */
  watchQueueBytesMax: 16 * 1024 ** 2,
  /** Memory of a decoded response, beyond its events. Source: measured in Node 20. */
  watchResponseBytes: 300,
  /** Memory of a decoded event, beyond its keys and values. Source: measured in Node 24. */
  watchEventBytes: 400,
  /** Unread responses that stay in their receive buffers. Each may pin 64 KiB. */
  watchQueueUncopiedMax: 16,
  /** Further responses are copied out of their buffers if they are shorter than this. */
  watchCopiedBytesMax: 16 * 1024,
  /** A keepalive is sent when a third of the TTL has gone by; clientv3's `TTL / 3`. */
  keepalivesPerTtl: 3,
  /** The wait for the first response before another endpoint is asked; doubled each time. */
  firstRenewalMs: 1_000,
  /** The wait before a hedged request goes to one more endpoint. Source: ten logins at the usual cost. */
  hedgeMs: 1_000,
  /** Attempts to revoke a lock's or candidate's lease when connections break. Own figure. */
  revokeTriesMax: 5,
  /** How long one call of a lock or a candidate is repeated at a busy member. Own figure. */
  overloadWaitMsMax: 60_000,
  /** Keys of the first page of a prefix; as Kubernetes' pager. */
  firstPageKeys: 500,
  /** The size of keys and values up to which later pages grow. Own figure. */
  pageBytes: 4 * 1024 * 1024,
  /** Concurrent reads of a transaction that share a request; etcd's default `--max-txn-ops`. */
  readsPerRequestMax: 128,
  /** The longest wait of an update after a conflict; it doubles from 1 ms. Own figure. */
  conflictWaitMsMax: 250,
  /** TTL of the lease of a lock or a candidate; clientv3's defaultSessionTTL. */
  sessionTtlSeconds: 60,
} as const;
