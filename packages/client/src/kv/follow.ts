import { ClientError, type RefusalName } from "../client-error.ts";
import { owned } from "../owned.ts";
import type { KeyValue } from "../responses.ts";
import { withPatience } from "../retry/retries.ts";
import { type Change, changesOf } from "../watch/change.ts";
import type { Watcher } from "../watch/watcher.ts";
import type { Keyspace } from "./keyspace.ts";
import type { Bytes } from "./ops.ts";

/** All keys of a prefix at one revision. They replace all that came before. */
export interface Listing {
  readonly kind: "list";
  readonly revision: number;
  readonly kvs: readonly KeyValue[];
}

/** All changes that one revision has made under a prefix, in order. */
export interface Revision {
  readonly kind: "revision";
  readonly revision: number;
  readonly changes: readonly Change[];
}

export interface FollowOptions {
  /** Ends the loop. */
  readonly signal?: AbortSignal | undefined;
}

/** After these the changes since the last listing can't be had. */
const OUTDATED = new Set<RefusalName | undefined>(["compacted", "historyChanged"]);

/** See `Client.follow`. */
export function follow(keys: Keyspace, prefix: Bytes, options: Options) {
  return listAndWatch(keys, owned(prefix), { ...options });
}

type Options = FollowOptions & { readonly wholeRevisions?: true | undefined };

async function* listAndWatch(
  keys: Keyspace,
  prefix: Bytes,
  options: Options,
): AsyncGenerator<Listing | Change | Revision, void, undefined> {
  const { signal } = options;
  // The client's time limits hold only for the first listing.
  const unlimited = { signal, timeoutMs: Number.POSITIVE_INFINITY };
  for (let read = withPatience(signal); !signal?.aborted; read = unlimited) {
    try {
      const pages: KeyValue[][] = [];
      let revision = 0;
      for await (const page of keys.kv.pages(prefix, read)) {
        pages.push(page.kvs);
        revision = page.header.revision;
      }
      // It begins before the caller has read the listing, which may take longer than past events
      // are kept.
      const watcher = keys.watch(prefix, { prefix: true, startRevision: revision + 1, signal });
      try {
        yield { kind: "list", revision, kvs: pages.splice(0).flat() };
        yield* options.wholeRevisions ? revisionsOf(watcher, signal) : watcher.changes();
        return;
      } finally {
        watcher.cancel();
      }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      const isEnded = error.code === "CANCELLED" && signal?.aborted;
      if (!isEnded && !OUTDATED.has(error.refusal)) throw error;
    }
  }
}

/** Splits each response into its revisions. No revision spans two responses. */
async function* revisionsOf(
  watcher: Watcher,
  signal: AbortSignal | undefined,
): AsyncGenerator<Revision, void, undefined> {
  for await (const { events } of watcher) {
    const all = changesOf(events);
    for (let start = 0, end = 0; start < all.length && !signal?.aborted; start = end) {
      const { revision } = all[start]!;
      while (all[end]?.revision === revision) end++;
      yield { kind: "revision", revision, changes: all.slice(start, end) };
    }
  }
}
