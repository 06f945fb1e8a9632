import { setMaxListeners } from "node:events";
import { type Clock, equalBytes, goDuration, type LogIndex, pause } from "@kvorum/base";
import { BackupError, objectError } from "./backup-error.ts";
import type { Segment } from "./format/entries.ts";
import { type Content, seal, unseal } from "./format/envelope.ts";
import { isManifest, isSegmentHeader, isTime, type Manifest } from "./format/headers.ts";
import type { BackupKey } from "./format/key.ts";
import {
  type BaseId,
  isWindowName,
  MARKERS,
  manifestName,
  markerName,
  OWNER_RECORDS,
  parseName,
  segmentName,
} from "./format/names.ts";
import { backupLimits } from "./limits.ts";
import type { ListedObject, Target } from "./target/target.ts";
import { TargetError } from "./target/target-error.ts";

export interface ArchiveOptions {
  readonly target: Target;
  readonly key: BackupKey | undefined;
  readonly clock: Clock;
  /** Aborts the calls in flight, and fails later ones. */
  readonly signal?: AbortSignal | undefined;
  /**
   * If given, reads and listings are retried after a transient failure, and this is called before
   * each wait. The archiver doesn't set it, because it repeats whole jobs instead.
   */
  readonly onRetry?: ((error: TargetError, delayMs: number) => void) | undefined;
}

export interface ListedSegment extends ListedObject {
  readonly first: LogIndex;
}

/**
 * Matches the files that desktops, file servers and copy tools leave in folders, such as .DS_Store,
 * Thumbs.db and @eaDir. Listings ignore them.
 */
const CLUTTER =
  /(^|\/)([.@#][^/]*|thumbs\.db|desktop\.ini|lost\+found|icon\r|[^/]*(_\$folder\$|:zone\.identifier))\/?$/i;

/**
 * Reads and writes the objects of a backup archive. format/names.ts defines the terms target,
 * window, base, manifest, segment and marker. Every call to the target has a timeout. A BackupError
 * means that an object is missing, invalid or unreadable. Any other error comes from the target, or
 * is the signal's reason.
 */
export class Archive {
  readonly url: string;
  readonly #options: ArchiveOptions;

  constructor(options: ArchiveOptions) {
    this.url = options.target.url;
    this.#options = options;
    // Each call in flight adds a listener. `backupLimits` bounds their number, so Node need not
    // warn.
    if (options.signal !== undefined) setMaxListeners(0, options.signal);
  }

  withSignal(signal: AbortSignal): Archive {
    return new Archive({ ...this.#options, signal });
  }

  get isAborted(): boolean {
    return this.#options.signal?.aborted === true;
  }

  /** As `Target.expectArchive`. */
  expectArchive(): void {
    this.#options.target.expectArchive?.();
  }

  /** As `Target.mountPoint`; "" for a target that has none. */
  async mountPoint(): Promise<string> {
    const { target, signal } = this.#options;
    return (await target.mountPoint?.(signal)) ?? "";
  }

  /** As `Target.expectMount`. */
  expectMount(mountPoint: string): void {
    this.#options.target.expectMount?.(mountPoint);
  }

  /** The time by this machine's clock. */
  wallMs(): number {
    return this.#options.clock.wallMs();
  }

  seal(name: string, header: object, body: readonly Uint8Array[] = []): Buffer {
    return seal(name, { header, body }, this.#keyOf(name));
  }

  /**
   * Creates an object.
   * @returns false if the name already holds different bytes. Equal bytes count as success, because
   *   they come from an earlier attempt.
   */
  async create(name: string, sealed: Buffer): Promise<boolean> {
    const { target } = this.#options;
    if ((await this.#call((signal) => target.create(name, sealed, signal))) === "created") {
      return true;
    }
    const existing = await this.#call((signal) => target.read(name, signal));
    return existing !== undefined && equalBytes(existing, sealed);
  }

  async read(name: string): Promise<Content<unknown>> {
    const { target } = this.#options;
    const read = () => this.#call((signal) => target.read(name, signal));
    const bytes = await this.#retry(read).catch(blame(name));
    if (bytes === undefined) throw objectError("MISSING", name, "is missing");
    return unseal(name, bytes, this.#keyOf(name));
  }

  async readManifest(window: string, base: BaseId): Promise<Manifest> {
    const name = manifestName(window, base);
    const { header } = await this.read(name);
    if (isManifest(header) && manifestName(window, header.mark) === name) return header;
    throw objectError("ALTERED", name, "has an invalid header");
  }

  async readSegment({ name, first }: Omit<ListedSegment, "sizeBytes">): Promise<Segment> {
    const { header, body } = await this.read(name);
    if (isSegmentHeader(header) && header.last >= first) return { name, first, header, body };
    throw objectError("ALTERED", name, "has an invalid header");
  }

  remove(name: string): Promise<void> {
    return this.#call((signal) => this.#options.target.remove(name, signal));
  }

  /** The object's size in bytes; undefined if there is no such object. */
  sizeOf(name: string): Promise<number | undefined> {
    return this.#retry(() => this.#call((signal) => this.#options.target.sizeOf(name, signal)));
  }

  /** The time by the target's clock; undefined if the target reports no valid time. */
  async readClock(): Promise<number | undefined> {
    const timeMs = await this.#call((signal) => this.#options.target.readClock(signal));
    return isTime(timeMs) ? timeMs : undefined;
  }

  /** The objects whose names begin with `prefix` and sort after `after`, in order. */
  async *list(prefix: string, after = ""): AsyncGenerator<ListedObject, void> {
    for (const object of await this.#level(prefix)) {
      const { name } = object;
      if (!name.endsWith("/")) {
        if (name > after) yield object;
      } else if (name > after || after.startsWith(name)) yield* this.list(name, after);
    }
  }

  /**
   * Lists the windows (the gapless parts of the backup), sorted by name. Each maps to the log index
   * of its oldest retained base (a full copy of the store). The index is undefined if the marker
   * object that records it is missing.
   */
  async windows(): Promise<Map<string, LogIndex | undefined>> {
    const windows = new Map<string, LogIndex | undefined>();
    for (const { name } of await this.#level("")) {
      const window = name.slice(0, -1);
      if (name.endsWith("/") && isWindowName(window)) windows.set(window, undefined);
    }
    for await (const { name } of this.list(MARKERS)) {
      const parsed = parseName(name);
      if (parsed?.kind === "marker") windows.set(parsed.window, parsed.from);
    }
    return new Map([...windows.keys()].sort().map((name) => [name, windows.get(name)]));
  }

  async writeMarker(window: string, from: LogIndex): Promise<void> {
    const name = markerName(window, from);
    await this.create(name, this.seal(name, {}));
  }

  /** Lists the window's fully uploaded bases whose log index is at least `from`, oldest first. */
  async bases(window: string, from: LogIndex): Promise<BaseId[]> {
    const bases: BaseId[] = [];
    for await (const { name } of this.list(`${window}/bases/`)) {
      const parsed = parseName(name);
      if (parsed?.kind === "manifest" && parsed.base.index >= from) bases.push(parsed.base);
    }
    return bases;
  }

  /** The segments that begin after `index`, in order. */
  async *segments(window: string, index: LogIndex): AsyncGenerator<ListedSegment, void> {
    for await (const object of this.list(`${window}/log/`, segmentName(window, index))) {
      const segment = asSegment(object);
      if (segment !== undefined) yield segment;
    }
  }

  /**
   * Finds the last segment that begins at or before `index`. It searches ever wider ranges of
   * names, so that it usually lists only a few.
   */
  async segmentAt(window: string, index: LogIndex): Promise<ListedSegment | undefined> {
    const limit = segmentName(window, index);
    // Each round drops more characters from the end of a name like "log/00000000/0012/3456". The
    // remaining prefixes cover 10^2, 10^3, 10^4, 10^5 and 10^8 indexes, and then the whole log.
    for (const dropped of [2, 3, 4, 6, 9, 18]) {
      const found = await this.#lastUnder(limit.slice(0, -dropped), limit);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  lastSegment(window: string): Promise<ListedSegment | undefined> {
    return this.#lastUnder(`${window}/log/`, segmentName(window, Number.MAX_SAFE_INTEGER));
  }

  /** The owner record is never encrypted, since a cluster with another key must read it too. */
  #keyOf(name: string): BackupKey | undefined {
    return name.startsWith(OWNER_RECORDS) ? undefined : this.#options.key;
  }

  /** The last segment under `prefix` whose name doesn't sort after `limit`. */
  async #lastUnder(prefix: string, limit: string): Promise<ListedSegment | undefined> {
    for (const object of (await this.#level(prefix)).reverse()) {
      const { name } = object;
      if (name > limit) continue;
      const found = name.endsWith("/") ? await this.#lastUnder(name, limit) : asSegment(object);
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** Lists one folder level. It sorts the names itself, since some S3 servers use another order. */
  #level(prefix: string): Promise<ListedObject[]> {
    return this.#retry(() => this.#listLevel(prefix));
  }

  async #listLevel(prefix: string): Promise<ListedObject[]> {
    const controller = new AbortController();
    const listing = this.#options.target.list({ prefix, signal: controller.signal });
    const objects = listing[Symbol.asyncIterator]();
    const level = new Map<string, ListedObject>();
    for (;;) {
      const next = await this.#call(() => objects.next(), controller).catch(blame(prefix));
      if (next.done) break;
      // An object with the folder's own name would look like a subfolder, and cause endless
      // recursion.
      if (next.value.name === prefix && prefix.endsWith("/")) continue;
      const end = next.value.name.indexOf("/", prefix.length) + 1;
      const object = end === 0 ? next.value : { name: next.value.name.slice(0, end), sizeBytes: 0 };
      if (!CLUTTER.test(object.name)) level.set(object.name, object);
    }
    return [...level.keys()].sort().map((name) => level.get(name)!);
  }

  async #retry<Result>(attempt: () => Promise<Result>): Promise<Result> {
    const { clock, signal, onRetry } = this.#options;
    const { retryDelayMsMin, retryDelayMsMax, retryMsMax } = backupLimits;
    let deadlineMs: number | undefined;
    for (
      let delayMs: number = retryDelayMsMin;
      ;
      delayMs = Math.min(2 * delayMs, retryDelayMsMax)
    ) {
      try {
        return await attempt();
      } catch (cause) {
        if (onRetry === undefined || !(cause instanceof TargetError && cause.isTransient))
          throw cause;
        deadlineMs ??= clock.nowMs() + retryMsMax;
        if (clock.nowMs() >= deadlineMs) {
          const message = `${cause.message}; gave up after retrying for ${goDuration(retryMsMax)}`;
          throw new TargetError(cause.code, message, { cause });
        }
        onRetry(cause, delayMs);
        await pause(clock, delayMs, signal);
      }
    }
  }

  async #call<Result>(
    run: (signal: AbortSignal) => Promise<Result>,
    controller = new AbortController(),
  ): Promise<Result> {
    const { clock, signal } = this.#options;
    signal?.throwIfAborted();
    const abort = () => controller.abort(signal?.reason);
    signal?.addEventListener("abort", abort);
    const timer = clock.after(backupLimits.callTimeoutMs, () => {
      const message = `${this.url} has not answered for ${goDuration(backupLimits.callTimeoutMs)}`;
      controller.abort(new TargetError("UNAVAILABLE", message, { isTransient: true }));
    });
    try {
      return await run(controller.signal);
    } finally {
      timer.clear();
      signal?.removeEventListener("abort", abort);
    }
  }
}

function asSegment(object: ListedObject): ListedSegment | undefined {
  const parsed = parseName(object.name);
  return parsed?.kind === "segment" ? { ...object, first: parsed.first } : undefined;
}

/**
 * For `catch`: turns the target's refusal to read an object into a BackupError about that object,
 * so that it isn't taken for an outage.
 */
function blame(object: string): (cause: unknown) => never {
  return (cause) => {
    if (!(cause instanceof TargetError) || cause.code !== "UNREADABLE") throw cause;
    throw new BackupError("UNREADABLE", cause.message, { object, cause });
  };
}
