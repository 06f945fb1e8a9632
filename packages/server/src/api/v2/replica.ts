import { ApiError, apiError } from "@kvorum/api";
import { type Clock, prefixEnd, utf8 } from "@kvorum/base";
import type { Logger } from "../../shared/observe/logger.ts";
import type { V2Access } from "./access.ts";
import { charactersOf, type V2Event } from "./event.ts";
import type { Basis } from "./key-change.ts";
import { v2Limits } from "./limits.ts";
import { Content, EVENTS, eventKeyOf, eventOf, INDEX, indexOf, PREFIX } from "./records.ts";
import { effectsOf } from "./tree.ts";
import { Watchers } from "./watchers.ts";

const OUT_OF_RANGE = 11;
const UNAVAILABLE = 14;

export interface ReplicaOptions {
  readonly access: V2Access;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called if a reload has skipped changes that are no longer stored, which watches would miss. */
  readonly onGap?: () => void;
}

/**
 * The v2 API's content, kept in this member's memory as in etcd. It is loaded once; after that,
 * every event written to the store is applied to it, whichever member wrote the event.
 *
 * ```
 *  range over /v2/ -> Content -> tree, index, history
 *  watch of /v2/events/ -> event -> tree, index -> watches of clients
 * ```
 */
export class Replica {
  readonly watchers = new Watchers();
  readonly #options: ReplicaOptions;
  #content = new Content();
  /** The sizes of the newest events' records, oldest first. */
  #eventBytes: number[] = [];
  #isLoaded = false;
  /** Ends the watch of the store. */
  #watch = new AbortController();
  #isStopped = false;
  #waiting = new Set<() => void>();

  constructor(options: ReplicaOptions) {
    this.#options = options;
    void this.#follow();
  }

  get isLoaded(): boolean {
    return this.#isLoaded;
  }

  get basis(): Basis {
    const { tree, index } = this.#content;
    return { tree, index, nowMs: this.#options.clock.wallMs() };
  }

  /**
   * How many of the newest events the next transaction leaves in the store. An event holds a key's
   * old and new value, so a thousand of them could fill the quota or a limited prefix.
   */
  eventsToKeep(): number {
    const { storedEventsBytesMax, storedEventsFraction } = v2Limits;
    const { bytes, keys } = this.#options.access.capacityOf(EVENTS);
    let leftBytes = Math.min(storedEventsBytesMax, bytes * storedEventsFraction);
    const sizes = this.#eventBytes;
    let first = sizes.length;
    while (first > 0 && sizes[first - 1]! <= leftBytes) leftBytes -= sizes[--first]!;
    return Math.min(sizes.length - first, Math.floor(keys * storedEventsFraction));
  }

  stop(): void {
    this.#isStopped = true;
    this.#watch.abort(apiError("stopped"));
    this.#wake();
  }

  /**
   * Resolves when the change with this index has been applied, or the content has been reloaded. A
   * reload is forced if the change never arrives, say after the index was restored via the v3 API.
   */
  async reached(index: number): Promise<void> {
    const { tree } = this.#content;
    const isThere = () => this.#content.tree !== tree || this.#content.index >= index;
    if (isThere()) return;
    const timer = this.#options.clock.after(v2Limits.changeWaitMs, () =>
      this.#watch.abort(new ApiError(OUT_OF_RANGE, `the change ${index} did not come`)),
    );
    while (!this.#isStopped && !isThere()) await this.#changed();
    timer.clear();
  }

  /** Resolves when the change with this index was applied, or after so long. */
  reachedWithin(index: number, durationMs: number): Promise<void> {
    return this.#until(() => this.#content.index >= index, durationMs);
  }

  /** Resolves when the content can be used, at the latest after some seconds. */
  async loaded(): Promise<void> {
    if (this.#isLoaded) return;
    await this.#until(() => this.#isLoaded, v2Limits.loadWaitMs);
    if (!this.#isLoaded)
      throw new ApiError(UNAVAILABLE, "etcdserver: the keys of the v2 API are not loaded");
  }

  /**
   * Asks the cluster for the index of its last change, and waits until it was applied here.
   * @returns whether nothing has changed since `index`
   * @throws ApiError
   */
  async confirm(index: number): Promise<boolean> {
    const { kvs } = await this.#options.access.range({ key: utf8(INDEX) });
    const current = indexOf(kvs, this.#options.access.lastJump);
    await this.catchUp(index, current);
    if (this.#isStopped && this.#content.index !== current) throw apiError("stopped");
    return current === index;
  }

  /** @param current the store's index, read some time after this replica was at `index` */
  async catchUp(index: number, current: number): Promise<void> {
    if (current >= index) {
      await this.reached(current);
      // The first wait may have ended with a reload that started before the change `current`.
      return this.reached(current);
    }
    // Somebody has deleted or restored the records by the v3 API.
    this.#watch.abort(new ApiError(OUT_OF_RANGE, "the index went back"));
    return this.reached(Number.POSITIVE_INFINITY);
  }

  async #follow(): Promise<void> {
    const { logger, access } = this.#options;
    while (!this.#isStopped) {
      // With authentication on, the API is disabled and may not read the store.
      if (access.standing().isAuthEnabled) {
        await this.#pause();
        continue;
      }
      try {
        const revision = await this.#load();
        await this.#apply(revision + 1);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (this.#isStopped) return;
        logger.warn("reading the keys of the v2 API anew", { reason: error.message });
        await this.#pause();
      }
    }
  }

  #pause(): Promise<void> {
    const { clock } = this.#options;
    return new Promise((resolve) => clock.after(v2Limits.reloadDelayMs, resolve));
  }

  /** @returns the revision that was read. @throws ApiError */
  async #load(): Promise<number> {
    const content = new Content(this.#options.access.lastJump);
    const rangeEnd = prefixEnd(utf8(PREFIX));
    // The events come before all other records.
    let key: Uint8Array = prefixEnd(utf8(EVENTS));
    let revision = 0;
    for (;;) {
      const page = { key, rangeEnd, revision, limit: v2Limits.loadKeys, serializable: true };
      const { header, kvs, more } = await this.#options.access.range(page);
      revision ||= header!.revision;
      for (const kv of kvs) content.add(kv);
      if (!more) break;
      key = Buffer.concat([kvs.at(-1)!.key, Buffer.alloc(1)]);
    }
    const { events, sizes } = await this.#readHistory(content.index, revision);
    if (content.index - events.length > this.#content.index) this.#options.onGap?.();
    this.#watch = new AbortController();
    this.#content = content;
    this.#isLoaded = true;
    this.#eventBytes = sizes;
    this.watchers.replaceHistory(events);
    this.#wake();
    return revision;
  }

  /** The newest events up to `index`, without a gap. One by one, as all may not fit the heap. */
  async #readHistory(index: number, revision: number) {
    const events: V2Event[] = [];
    const sizes: number[] = [];
    for (let at = index, left = v2Limits.historyCharactersMax; at > 0 && left >= 0; at--) {
      const key = utf8(eventKeyOf(at));
      const { kvs } = await this.#options.access.range({ key, revision, serializable: true });
      const event = kvs[0] && eventOf(kvs[0].value);
      if (event?.node.modifiedIndex !== at) break;
      events.push(event);
      sizes.push(kvs[0]!.value.length);
      left -= charactersOf(event);
    }
    return { events: events.reverse(), sizes: sizes.reverse() };
  }

  /** Never resolves. @throws ApiError */
  async #apply(startRevision: number): Promise<void> {
    const { signal } = this.#watch;
    if (this.#isStopped) return;
    const take = (value: Uint8Array) => {
      const event = eventOf(value);
      const { tree, index } = this.#content;
      if (event?.node.modifiedIndex !== index + 1) {
        this.#watch.abort(new ApiError(OUT_OF_RANGE, `no event ${index + 1} came after ${index}`));
        return;
      }
      const gone = tree.apply(effectsOf(tree, event));
      this.#content.index++;
      if (this.#eventBytes.push(value.length) > v2Limits.historyEvents) this.#eventBytes.shift();
      this.watchers.add(event, gone);
      this.#wake();
    };
    await this.#options.access.watchPuts({ prefix: EVENTS, startRevision, signal, take });
  }

  async #until(isThere: () => boolean, durationMs: number): Promise<void> {
    let isLate = false;
    const timer = this.#options.clock.after(durationMs, () => {
      isLate = true;
      this.#wake();
    });
    while (!isThere() && !isLate && !this.#isStopped) await this.#changed();
    timer.clear();
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => this.#waiting.add(resolve));
  }

  #wake(): void {
    const waiting = this.#waiting;
    this.#waiting = new Set();
    for (const resolve of waiting) resolve();
  }
}
