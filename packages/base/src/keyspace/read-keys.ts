/** The keys `[start, end)`, as latin1 strings. An `end` of "\0" is no bound, as in a request. */
export interface KeySpan {
  readonly start: string;
  readonly end: string;
}

export interface StoredKey {
  /** A latin1 string, one character a byte. */
  readonly key: string;
  readonly value: Uint8Array;
  readonly modRevision: number;
  /** 0n is "none". */
  readonly lease: bigint;
}

export interface KeyPage<Key> {
  readonly keys: readonly Key[];
  readonly more: boolean;
}

/**
 * One range request. If the response is larger than the caller accepts, it may resolve to
 * "too-large", unless `limit` is 1.
 */
export type PageReader<Key extends StoredKey = StoredKey> = (
  request: KeySpan & { readonly revision: number; readonly limit: number },
) => Promise<KeyPage<Key> | "too-large">;

/** Pages aim at this size. They are long because etcd counts all remaining keys for each one. */
const PAGE = { bytes: 4 * 1024 * 1024, keysFirst: 16, keysMax: 16_384, growth: 4 } as const;

/** Yields the keys as they were at one revision, in order, holding one page at a time. */
export async function* readKeys<Key extends StoredKey>(
  read: PageReader<Key>,
  span: KeySpan,
  revision: number,
): AsyncGenerator<Key, undefined, void> {
  let { start } = span;
  for (let limit: number = PAGE.keysFirst; ;) {
    const page = await read({ start, end: span.end, revision, limit });
    if (page === "too-large") {
      limit = Math.ceil(limit / PAGE.growth ** 2);
      continue;
    }
    yield* page.keys;
    const last = page.keys.at(-1);
    if (!page.more || last === undefined) return undefined;
    start = `${last.key}\0`;
    const bytes = page.keys.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    limit = Math.min(PAGE.keysMax, Math.ceil(limit * Math.min(PAGE.growth, PAGE.bytes / bytes)));
  }
}
