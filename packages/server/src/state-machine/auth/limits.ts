export const authLimits = {
  /** Life of a simple token after its last use. Source: etcd --auth-token-ttl. */
  tokenTtlSeconds: 300,
  /** Letters before the dot of a simple token. Source: etcd defaultSimpleTokenLength. */
  tokenPrefixLetters: 16,
  /** Verified JWTs that are remembered, so that their signatures are not checked at each call. */
  jwtsRememberedMax: 10_000,
  /** How often to check whether the entry that created a token has been applied here. */
  appliedIndexPollMs: 10,
  /**
   * After this wait the token is refused, and its client logs in again. A token from before a restore
   * names an entry that may never come. Source: the time-out of a request with the default flags.
   */
  tokenWaitMs: 7_000,
  /** Passwords hashed or compared concurrently. Each has its own thread and keeps one core busy. */
  passwordsAtOnceMax: 2,
  /** Calls that wait for their turn at a password; one more is refused as "too many requests". */
  passwordsWaitingMax: 1_000,
  /** Source: golang.org/x/crypto/bcrypt. */
  passwordBytesMax: 72,
  /** Source: golang.org/x/crypto/bcrypt DefaultCost; etcd --bcrypt-cost. */
  bcryptCost: 10,
  /** A longer name fits no engine's key, and crashes etcd. Source: bbolt MaxKeySize. */
  nameBytesMax: 32_768,
} as const;
