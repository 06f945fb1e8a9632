/** Limits and periods of the client; the sources are the defaults of etcd's clientv3. */
export const limits = {
  /** A longer time-out is one without an end; the most that gRPC's header says, 99,999,999 hours. */
  timeoutMsMax: 99_999_999 * 3_600_000,
  /** Attempts of one request that may have reached a server; clientv3's defaultUnaryMaxRetries. */
  attemptsMax: 100,
  /** Logins for one request, while changes of users or roles overtake each of them. Own figure. */
  tokenRenewalsMax: 20,
  /** Wait after every endpoint has failed once; clientv3's defaultBackoffWaitBetween. */
  retryWaitMs: 25,
  /** The wait doubles with each round up to this. */
  retryWaitMsMax: 250,
  /** Between two calls that begin another round. Source: 400 a second took a third of a core. */
  retryGapMs: 10,
  /** Calls that may do so at once after a quiet time. Own figure. */
  retriesAtOnceMax: 25,
  /** How long a request without a deadline tries endpoints that refuse. */
  dialTimeoutMs: 2_000,
  /** A connection that is not made in this time is begun anew; grpc-go's MinConnectTimeout. */
  connectTimeoutMs: 20_000,
  connectTimeoutMsMax: 320_000,
  /** How long an endpoint may take to connect before the next one is dialed beside it; RFC 8305. */
  nextDialMs: 250,
  /** A silent endpoint is left out for this long; doubled with each probe. */
  silentPauseMs: 1_000,
  silentPauseMsMax: 30_000,
  /** How often a waiting lock or campaign reads the key that it also watches. */
  queueCheckMs: 15_000,
  /** Time-out of a probe; no longer than the pause that follows it. */
  probeTimeoutMs: 2_000,
  /** clientv3's defaultClientMaxSendSize */
  sendBytesMax: 2 * 1024 ** 2,
  /**
   * What a server may send ahead, of one call and of all. HTTP/2 begins with 64 KiB a round trip; grpc-go
   * widens that by itself, up to 16 MiB, and grpc-js does not.
   */
  receiveWindowBytes: 4 * 1024 ** 2,
  /** gRPC's floor for client pings; a server closes connections that ping more often. */
  keepaliveTimeMs: 10_000,
  /** etcdctl's --keepalive-timeout */
  keepaliveTimeoutMs: 6_000,
  /** First wait before a broken watch or keepalive stream is opened again; doubled each time. */
  reopenWaitMs: 50,
  reopenWaitMsMax: 3_000,
  /** A stream that stays down is reported after this long, which outlasts an election. */
  outageWarningMs: 5_000,
  /** The report is repeated at this interval. */
  outageReminderMs: 60_000,
  /** The longest wait for a new keepalive stream, as leases run out meanwhile; clientv3: 500 ms. */
  renewalReopenWaitMsMax: 250,
  /** The longest wait before an endpoint is dialed again. It comes off a lease's time, too. */
  redialWaitMsMax: 500,
  /**
   * Bytes of one call that grpc-js takes ahead of the connection. It copies their list for each message
   * that it sends: with its default of 1 MiB, 7 s for the requests of 40,000 watchers.
   */
  callBufferBytes: 64 * 1024,
  /** Responses that one watcher may leave unread before it is taken off its stream. */
  watchQueueMax: 1_024,
  /** The same in bytes of their events. */
  watchQueueBytesMax: 16 * 1024 ** 2,
  /** What a decoded event takes beside its keys and values. Source: measured in Node 24. */
  watchEventBytes: 400,
  /** Unread responses that stay in the memory that they came in, of which each may hold 64 KiB. */
  watchQueueUncopiedMax: 16,
  /** A later one is copied out of it if it is shorter than this. */
  watchCopiedBytesMax: 8 * 1024,
  /** A keepalive is sent when a third of the TTL has gone by; clientv3's `TTL / 3`. */
  keepalivesPerTtl: 3,
  /** The wait for the first answer before another endpoint is asked; doubled each time. */
  firstRenewalMs: 1_000,
  /** The wait before a hedged request goes to one more endpoint. Source: ten logins at the usual cost. */
  hedgeMs: 1_000,
  /** Tries to revoke the lease of a lock or a candidate, where connections break. Own figure. */
  revokeTriesMax: 5,
  /** How long one call of a lock or a candidate is repeated at a busy member. Own figure. */
  overloadWaitMsMax: 60_000,
  /** TTL of the lease of a lock or a candidate; clientv3's defaultSessionTTL. */
  sessionTtlSeconds: 60,
} as const;
