import { ClientError, type RefusalName } from "../client-error.js";
import type { KeyValue } from "../responses.js";
import type { Change } from "../watch/change.js";
import type { Keyspace } from "./keyspace.js";
import type { Bytes } from "./ops.js";

/** All keys of a prefix at one revision. They replace all that came before. */
export interface Listing {
  readonly kind: "list";
  readonly revision: number;
  readonly kvs: readonly KeyValue[];
}

export interface FollowOptions {
  /** Ends the loop. */
  readonly signal?: AbortSignal | undefined;
}

/** After these the changes since the last listing can't be had. */
const OUTDATED = new Set<RefusalName | undefined>(["compacted", "historyChanged"]);

/** See `Client.follow`. */
export async function* follow(
  keys: Keyspace,
  prefix: Bytes,
  options: FollowOptions,
): AsyncGenerator<Listing | Change, void, undefined> {
  const { signal } = options;
  // Only the first listing has a deadline: later ones wait for a server, as the watch does.
  for (let patience = {}; !signal?.aborted; patience = { timeoutMs: Number.POSITIVE_INFINITY }) {
    try {
      const pages: KeyValue[][] = [];
      let revision = 0;
      for await (const page of keys.kv.pages(prefix, { ...patience, ...(signal && { signal }) })) {
        pages.push(page.kvs);
        revision = page.header.revision;
      }
      // It begins before the caller has read the listing, which may take longer than history is kept.
      const watcher = keys.watch(prefix, { prefix: true, startRevision: revision + 1, signal });
      try {
        yield { kind: "list", revision, kvs: pages.splice(0).flat() };
        yield* watcher.changes();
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
