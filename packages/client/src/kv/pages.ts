import { ClientError } from "../client-error.ts";
import type { CallOptions } from "../client-options.ts";
import { limits } from "../limits.ts";
import type { GetResponse } from "../responses.ts";
import { retryOnOverload } from "../retry/retry-on-overload.ts";
import type { Kv } from "./kv.ts";
import { type Bytes, type GetOptions, keyRange } from "./ops.ts";

export interface PagesOptions extends Pick<GetOptions, "revision" | "keysOnly">, CallOptions {
  /** Keys of a page. By default pages grow until they have some megabytes. */
  readonly limit?: number;
}

/** See `Kv.pages`. */
export async function* pagesOf(
  kv: Kv,
  prefix: Bytes,
  options: PagesOptions,
): AsyncGenerator<GetResponse, void, undefined> {
  let { limit = limits.firstPageKeys, revision = 0 } = options;
  if (!Number.isSafeInteger(limit) || limit < 1) {
    throw new ClientError("OPTIONS", `a page's limit is ${limit}: give a whole number from 1`);
  }
  let { key, rangeEnd } = keyRange(prefix, { prefix: true });
  for (;;) {
    // Under a read rate, a page is refused until the one before it is paid for.
    const read = () => kv.get(key, { ...options, rangeEnd, limit, revision });
    const page = await retryOnOverload(read, options.timeoutMs ?? Number.POSITIVE_INFINITY);
    revision ||= page.header.revision;
    const last = page.more ? page.kvs.at(-1) : undefined;
    // The caller may change the page.
    if (last !== undefined) key = Buffer.concat([last.key, Buffer.of(0)]);
    limit = options.limit ?? nextLimit(page);
    yield { ...page, header: { ...page.header, revision } };
    if (last === undefined) return;
  }
}

/** etcd counts all remaining keys for each page, so many small pages would take quadratic time. */
function nextLimit({ kvs }: GetResponse): number {
  const bytes = kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  return Math.ceil(kvs.length * Math.min(2, limits.pageBytes / bytes));
}
