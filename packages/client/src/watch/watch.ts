import { etcdserverpb } from "@kvorum/api";
import { lastingCopy } from "@kvorum/base";
import type { KeyPrefix } from "../kv/key-prefix.ts";
import { type Bytes, type KeyRange, keyRange } from "../kv/ops.ts";
import type { WatchHubs } from "./watch-hubs.ts";
import type { Watcher } from "./watcher.ts";

const { WatchCreateRequest, WatchCreateRequest_FilterType } = etcdserverpb;

export interface WatchOptions extends KeyRange {
  /** The first revision to report; 0 or absent means only changes from now on. */
  readonly startRevision?: number;
  /** Include the previous key-value pair in each event. */
  readonly prevKv?: boolean;
  /** Ask for periodic responses without events, whose header shows the revision reached. */
  readonly progressNotify?: boolean;
  /** Kinds of events to leave out. */
  readonly without?: readonly ("put" | "delete")[];
  /** Let the server split large responses; they are put together again here. */
  readonly fragment?: boolean;
  /** Ends the watch, as `cancel` does. */
  readonly signal?: AbortSignal | undefined;
}

const FILTERS = {
  put: WatchCreateRequest_FilterType.NOPUT,
  delete: WatchCreateRequest_FilterType.NODELETE,
} as const;

/** Watches keys for changes. The counterpart of clientv3's Watcher. */
export class Watch {
  readonly #hub: WatchHubs;
  readonly #keys: KeyPrefix;

  constructor(hub: WatchHubs, keys: KeyPrefix) {
    this.#hub = hub;
    this.#keys = keys;
  }

  /** Begins a watch; the server is asked at once, errors show when the watcher is iterated. */
  watch(key: Bytes, options: WatchOptions = {}): Watcher {
    const range = this.#keys.range(keyRange(key, options));
    const request = WatchCreateRequest.create({
      key: lastingCopy(range.key),
      rangeEnd: lastingCopy(range.rangeEnd),
      startRevision: options.startRevision ?? 0,
      prevKv: options.prevKv ?? false,
      progressNotify: options.progressNotify ?? false,
      filters: (options.without ?? []).map((kind) => FILTERS[kind]),
      fragment: options.fragment ?? false,
    });
    return this.#hub.add({ request, keys: this.#keys, signal: options.signal });
  }
}
