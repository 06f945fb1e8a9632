import { setMaxListeners } from "node:events";
import { type Clock, equalBytes, goDuration, type LogIndex } from "@kvorum/base";
import { objectError } from "./backup-error.js";
import type { Segment } from "./format/entries.js";
import { type Content, seal, unseal } from "./format/envelope.js";
import { isManifest, isSegmentHeader, type Manifest } from "./format/headers.js";
import type { BackupKey } from "./format/key.js";
import { type BaseId, MARKERS, manifestName, parseName, segmentName } from "./format/names.js";
import { backupLimits } from "./limits.js";
import type { ListedObject, Target } from "./target/target.js";
import { TargetError } from "./target/target-error.js";

export interface ArchiveOptions {
  readonly target: Target;
  readonly key: BackupKey | undefined;
  readonly clock: Clock;
  /** Aborts the calls in flight, and fails later ones. */
  readonly signal?: AbortSignal | undefined;
}

export interface ListedSegment extends ListedObject {
  readonly first: LogIndex;
}

/**
 * Reads and writes an archive's objects. Every call has a timeout. A BackupError blames an object;
 * any other error is the target's, or the signal's reason.
 */
export class Archive {
  readonly url: string;
  readonly #options: ArchiveOptions;

  constructor(options: ArchiveOptions) {
    this.url = options.target.url;
    this.#options = options;
    // Each call in flight listens, and the limits bound their number.
    if (options.signal !== undefined) setMaxListeners(0, options.signal);
  }

  withSignal(signal: AbortSignal): Archive {
    return new Archive({ ...this.#options, signal });
  }

  seal(name: string, header: object, body: readonly Uint8Array[] = []): Buffer {
    return seal(name, { header, body }, this.#options.key);
  }

  /** @returns false if the name is taken by other bytes; equal ones are from an earlier attempt */
  async create(name: string, sealed: Buffer): Promise<boolean> {
    const { target } = this.#options;
    if ((await this.#call((signal) => target.create(name, sealed, signal))) === "created") {
      return true;
    }
    const existing = await this.#call((signal) => target.read(name, signal));
    return existing !== undefined && equalBytes(existing, sealed);
  }

  async read(name: string): Promise<Content<unknown>> {
    const { target, key } = this.#options;
    const bytes = await this.#call((signal) => target.read(name, signal));
    if (bytes === undefined) throw objectError("MISSING", name, "is missing");
    return unseal(name, bytes, key);
  }

  async readManifest(window: string, base: BaseId): Promise<Manifest> {
    const name = manifestName(window, base);
    const { header } = await this.read(name);
    if (isManifest(header) && manifestName(window, header.mark) === name) return header;
    throw objectError("ALTERED", name, "has an invalid header");
  }

  async readSegment({ name, first }: ListedSegment): Promise<Segment> {
    const { header, body } = await this.read(name);
    if (isSegmentHeader(header) && header.last >= first) return { name, first, header, body };
    throw objectError("ALTERED", name, "has an invalid header");
  }

  remove(name: string): Promise<void> {
    return this.#call((signal) => this.#options.target.remove(name, signal));
  }

  async *list(prefix: string, after = ""): AsyncGenerator<ListedObject, void> {
    const controller = new AbortController();
    const listing = this.#options.target.list({ prefix, after, signal: controller.signal });
    const objects = listing[Symbol.asyncIterator]();
    try {
      for (;;) {
        const next = await this.#call(() => objects.next(), controller);
        if (next.done) return;
        yield next.value;
      }
    } finally {
      await objects.return?.();
    }
  }

  /** Each marked window with the index of its oldest retained base, ordered by name. */
  async markers(): Promise<Map<string, LogIndex>> {
    const windows = new Map<string, LogIndex>();
    for await (const { name } of this.list(MARKERS)) {
      const parsed = parseName(name);
      if (parsed?.kind === "marker") windows.set(parsed.window, parsed.from);
    }
    return windows;
  }

  /** The complete bases from index `from` on, oldest first. */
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
      const parsed = parseName(object.name);
      if (parsed?.kind === "segment") yield { ...object, first: parsed.first };
    }
  }

  /** The last segment that begins by `index`. Looks back in growing steps, to list few names. */
  async segmentAt(window: string, index: LogIndex): Promise<ListedSegment | undefined> {
    for (let span = 64; ; span *= 16) {
      let found: ListedSegment | undefined;
      for await (const segment of this.segments(window, Math.max(0, index - span))) {
        if (segment.first > index) break;
        found = segment;
      }
      if (found !== undefined || span >= index) return found;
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
      controller.abort(new TargetError("UNAVAILABLE", message));
    });
    try {
      return await run(controller.signal);
    } finally {
      timer.clear();
      signal?.removeEventListener("abort", abort);
    }
  }
}
