import { mvccpb } from "@kvorum/api";
import { goQuote } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import {
  type Client,
  ClientError,
  type Op,
  op,
  type RefusalName,
  type ResponseHeader,
  type WatchEvent,
  type Watcher,
} from "@kvorum/client";
import { badArguments, CtlError } from "../../cli/ctl-error.ts";
import { counted } from "../diagnostics/report.ts";
import { findExtraKeys } from "./extra-keys.ts";
import { readPages, type Side } from "./read-pages.ts";

/** Bytes of keys and values in one transaction; a server takes requests of 1.5 MiB by default. */
const TXN_BYTES_MAX = 1_000_000;

/** Between two tries, beside the client's own time for dialing. */
const RETRY_MS = 250;

const TURNED_AWAY = new Set<RefusalName | undefined>([
  "noLeader",
  "tooManyRequests",
  "proposalDropped",
]);

export interface MirrorOptions {
  readonly source: Client;
  readonly destination: Client;
  /** Only keys that begin with it are copied. */
  readonly prefix: string;
  /** What stands in the destination where `prefix` stands in the source. */
  readonly destinationPrefix: string;
  readonly txnOpsMax: number;
  /** What a start does about keys under `destinationPrefix` that the source lacks. */
  readonly extraKeys: "refuse" | "prune" | "keep";
  /** Called each time a change has to keep waiting for the destination. */
  readonly onWait: (reason: ClientError) => void;
}

/** One change for the destination: `value` undefined deletes the key. */
interface Change {
  readonly key: Buffer;
  readonly value: Buffer | undefined;
}

/**
 * Copies keys and values, without leases, from one cluster to another, then follows every change.
 * The changes of one revision go into one transaction, or into several if they are too many or too
 * large.
 */
export class Mirror {
  readonly #options: MirrorOptions;
  readonly #source: Side;
  readonly #destination: Side;
  #copiedCount = 0;
  /** The changes after `copyAll`'s revision. It starts early to notice a restore during the copy. */
  #changes: Watcher | undefined;

  constructor(options: MirrorOptions) {
    this.#options = options;
    this.#source = { client: options.source, prefix: Buffer.from(options.prefix) };
    this.#destination = {
      client: options.destination,
      prefix: Buffer.from(options.destinationPrefix),
    };
  }

  /** Keys put and deleted so far. */
  get copiedCount(): number {
    return this.#copiedCount;
  }

  /**
   * Copies the keys as they are now. A wrong endpoint fails at once; after the first page it waits
   * for either cluster, until `signal` fires.
   * @returns the revision from which to follow changes
   * @throws ClientError of either cluster; CtlError for extra keys, before anything is written
   */
  async copyAll(signal: AbortSignal): Promise<number> {
    let followedFrom = 0;
    for await (const { header, kvs } of readPages(this.#source, { signal })) {
      const isFirst = followedFrom === 0;
      // The first page tells the revision that all others are read at.
      if (isFirst) {
        followedFrom = header.revision + 1;
        this.#changes = this.#watch(followedFrom);
        await this.#settleExtraKeys(header, { followedFrom, signal });
      }
      await this.#apply(kvs, isFirst ? undefined : signal);
    }
    return followedFrom;
  }

  /**
   * Takes the place of `copyAll` for a destination that has what came before `revision`.
   * @throws as `copyAll`
   */
  async resumeAt(revision: number, signal: AbortSignal): Promise<void> {
    await this.#settleExtraKeys(await headerOf(this.#source), { followedFrom: revision, signal });
  }

  /**
   * Copies every change from `revision` on, until `signal` ends it. A change that was definitely
   * not applied waits for the destination.
   * @param revision after `copyAll`, the one that it returned
   * @throws ClientError of either cluster, for example if `revision` has been compacted
   */
  async follow(revision: number, signal: AbortSignal): Promise<void> {
    const watcher = this.#changes ?? this.#watch(revision);
    const end = () => watcher.cancel();
    signal.addEventListener("abort", end, { once: true });
    if (signal.aborted) end();
    try {
      for await (const { events } of watcher) {
        for (const changes of byRevision(events)) await this.#apply(changes, signal);
      }
    } finally {
      signal.removeEventListener("abort", end);
    }
  }

  /** Refuses or deletes the destination's keys that would otherwise stay there for good. */
  async #settleExtraKeys(
    { revision, clusterId }: ResponseHeader,
    { followedFrom, signal }: { readonly followedFrom: number; readonly signal: AbortSignal },
  ): Promise<void> {
    const { extraKeys } = this.#options;
    if (extraKeys === "keep") return;
    const [source, destination] = [this.#source, this.#destination];
    const extra = await findExtraKeys({ source, destination, revision, followedFrom, signal });
    if (extra.length === 0) return;
    if (extraKeys === "refuse") {
      const first = goQuote(Buffer.concat([destination.prefix, extra[0]!]));
      throw new CtlError(
        "error",
        `the destination has ${counted(extra.length, "key")} that the source lacks, such as ` +
          `${first}: give --prune to delete such keys, or --keep-extra-keys to leave them`,
      );
    }
    await this.#refuseOverlap(clusterId);
    const keys = extra.map((name) => Buffer.concat([source.prefix, name]));
    await this.#apply(
      keys.map((key) => ({ key, value: undefined })),
      signal,
    );
  }

  /** Within one cluster, the source's own keys may lie under the destination's prefix. */
  async #refuseOverlap(sourceId: bigint): Promise<void> {
    const { prefix, destinationPrefix } = this.#options;
    if (prefix === destinationPrefix) return;
    if (!prefix.startsWith(destinationPrefix) && !destinationPrefix.startsWith(prefix)) return;
    if ((await headerOf(this.#destination)).clusterId !== sourceId) return;
    throw badArguments(
      `--prune would delete keys of the source: both sides have the same cluster id, and ` +
        `${goQuote(prefix)} overlaps ${goQuote(destinationPrefix)}; give another --dest-prefix`,
    );
  }

  #watch(startRevision: number): Watcher {
    const { source, prefix } = this.#options;
    return source.watch(prefix, { prefix: true, startRevision });
  }

  async #apply(changes: readonly Change[], waitsUntil?: AbortSignal): Promise<void> {
    let ops: Op[] = [];
    let bytes = 0;
    for (const { key, value } of changes) {
      const size = key.length + (value?.length ?? 0);
      if (
        ops.length === this.#options.txnOpsMax ||
        (ops.length > 0 && bytes + size > TXN_BYTES_MAX)
      ) {
        await this.#commit(ops, waitsUntil);
        ops = [];
        bytes = 0;
      }
      const name = key.subarray(this.#source.prefix.length);
      const moved = Buffer.concat([this.#destination.prefix, name]);
      ops.push(value === undefined ? op.delete(moved) : op.put(moved, value));
      bytes += size;
    }
    if (ops.length > 0) await this.#commit(ops, waitsUntil);
  }

  /**
   * A transaction that may have been applied is not retried: it could land after a newer change.
   */
  async #commit(success: readonly Op[], waitsUntil: AbortSignal | undefined): Promise<void> {
    for (;;) {
      try {
        await this.#options.destination.kv.txn({ success });
        this.#copiedCount += success.length;
        return;
      } catch (error) {
        if (!(error instanceof ClientError) || waitsUntil?.aborted !== false) throw error;
        const wasTurnedAway = TURNED_AWAY.has(error.refusal);
        if (!error.isUnsent && !wasTurnedAway) throw error;
        this.#options.onWait(error);
        await new Promise<void>((resolve) => nodeClock.after(RETRY_MS, resolve));
      }
    }
  }
}

/** Reads a key under the prefix, since the user may be allowed no other. */
async function headerOf({ client, prefix }: Side): Promise<ResponseHeader> {
  return (await client.kv.get(prefix.length > 0 ? prefix : "\0", { countOnly: true })).header;
}

function byRevision(events: readonly WatchEvent[]): Change[][] {
  const revisions = new Map<number, Change[]>();
  for (const { type, kv } of events) {
    if (kv === undefined) continue;
    const changes = revisions.getOrInsert(kv.modRevision, []);
    const value = type === mvccpb.Event_EventType.DELETE ? undefined : kv.value;
    changes.push({ key: kv.key, value });
  }
  return [...revisions.values()];
}
