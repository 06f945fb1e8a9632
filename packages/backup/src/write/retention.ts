import { freeMemory, type LogIndex, messageOf } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { asBackupError } from "../backup-error.ts";
import {
  type BaseId,
  MARKERS,
  manifestName,
  markerName,
  parseName,
  RETIRED,
  timelineOf,
} from "../format/names.ts";
import { backupLimits } from "../limits.ts";
import { checkParts, readParts } from "../read/read-objects.ts";
import { type Ages, type Expiry, judgeExpiry } from "./expiry.ts";

export interface RetentionOptions extends Ages {
  /** The timeline to clean up. The caller must have proven that it is this cluster's. */
  readonly timeline: string;
  /** An upload of a base that began before this time will not be completed. */
  readonly abandonedBeforeMs: number;
}

export interface RetentionResult {
  readonly removed: number;
  readonly keptBases: number;
  readonly hold: Expiry["hold"];
  /**
   * The first error that kept an expired object from being removed, or a marker from being written.
   */
  readonly problem: Error | undefined;
}

/**
 * Removes the objects that no restore within the retention period needs. The newest intact base
 * that has expired is kept, since the period begins after it, and everything before it is removed.
 *
 * It touches only one timeline, and only names that an archiver writes. An interrupted run leaves
 * the archive valid, and the next run finishes the work. A listing may omit any name, so a name's
 * absence is never a reason to remove something.
 */
export function applyRetention(
  archive: Archive,
  options: RetentionOptions,
): Promise<RetentionResult> {
  return new RetentionRun(archive, options).run();
}

class RetentionRun {
  readonly #archive: Archive;
  readonly #options: RetentionOptions;
  #removed = 0;
  #refused = 0;
  #problem: Error | undefined;

  constructor(archive: Archive, options: RetentionOptions) {
    this.#archive = archive;
    this.#options = options;
  }

  async run(): Promise<RetentionResult> {
    const windows = [...(await this.#archive.windows())].filter(
      ([window]) => timelineOf(window) === this.#options.timeline,
    );
    const oldest = windows.find(([, from]) => from !== RETIRED)?.[0];
    const basesOf = new Map<string, BaseId[]>();
    for (const [window, marked = 0] of windows) {
      if (marked !== RETIRED) basesOf.set(window, await this.#archive.bases(window, marked));
    }
    const all = [...basesOf.values()].flat();
    const { expired, hold } = judgeExpiry(all, this.#options);
    let keptBases = all.length;
    let isCovered = false;
    for (const [window, marked] of windows.reverse()) {
      if (isCovered || marked === RETIRED) {
        await this.#removeWindow(window);
        continue;
      }
      const bases = basesOf.get(window)!;
      const candidates = bases.filter((base) => expired.has(base));
      const isMarked = window === oldest && bases[0]?.index === marked;
      const first = await this.#firstToKeep(window, candidates, isMarked ? bases[0] : undefined);
      isCovered = first !== undefined;
      if (first !== undefined) keptBases -= all.indexOf(first);
      const from = first?.index ?? marked ?? 0;
      const names = this.#expired(window, { from, first, bases });
      if (first === undefined || from === marked) await this.#removeAll(names);
      else if (!(await this.#moveMarker({ window, from }, names))) continue;
      await this.#removeAll(this.#markersBefore(window, from));
    }
    return { removed: this.#removed, keptBases, hold, problem: this.#problem };
  }

  /**
   * Picks the newest expired base that is intact. It reads the whole base first, because the older
   * ones are about to be removed, and would be a restore's only fallback.
   */
  async #firstToKeep(
    window: string,
    expired: readonly BaseId[],
    oldest: BaseId | undefined,
  ): Promise<BaseId | undefined> {
    for (const base of expired.toReversed()) {
      if (base === oldest) return base;
      try {
        const manifest = await this.#archive.readManifest(window, base);
        await checkParts(this.#archive, window, manifest);
        for await (const body of readParts(this.#archive, window, manifest)) freeMemory(body);
        return base;
      } catch (error) {
        const cause = asBackupError(error);
        this.#problem ??= new Error(`retention keeps older bases: ${cause.message}`, { cause });
      }
    }
    return undefined;
  }

  /** Yields the names of a window's objects that are not needed from the index `kept.from` on. */
  async *#expired(
    window: string,
    kept: { from: LogIndex; first: BaseId | undefined; bases: readonly BaseId[] },
  ): AsyncGenerator<string, void> {
    const archive = this.#archive;
    const { from, first, bases } = kept;
    const nameOf = (base: BaseId) => manifestName(window, base);
    const complete = new Set(bases.map(nameOf));
    // Names are compared, because a base that replaces a corrupt one may have the same index.
    const replaced = new Set([...complete].filter((name) => first && name < nameOf(first)));
    const isExpired = (base: BaseId) => base.index < from || replaced.has(nameOf(base));
    for (const base of await archive.bases(window, 0)) if (isExpired(base)) yield nameOf(base);
    // Parts without a manifest are from a failed upload, or from the one in flight.
    const isOver = (base: BaseId) =>
      base.timeMs < this.#options.abandonedBeforeMs || nameOf(base) < nameOf(bases.at(-1) ?? base);
    for await (const { name } of archive.list(`${window}/parts/`)) {
      const parsed = parseName(name);
      if (parsed?.kind !== "part") continue;
      const { base } = parsed;
      if (isExpired(base)) yield name;
      else if (!complete.has(nameOf(base)) && isOver(base)) {
        if ((await archive.sizeOf(nameOf(base))) === undefined) yield name;
        else complete.add(nameOf(base));
      }
    }
    // Only the next segment's name tells where a segment ends. So the last one that begins early
    // enough is always kept.
    let previous: string | undefined;
    for await (const segment of archive.segments(window, 0)) {
      if (segment.first > from + 1) break;
      if (previous !== undefined) yield previous;
      previous = segment.name;
    }
  }

  async *#markersBefore(window: string, from: LogIndex): AsyncGenerator<string, void> {
    for await (const { name } of this.#archive.list(`${MARKERS}${window}-`)) {
      const parsed = parseName(name);
      if (parsed?.kind === "marker" && parsed.from < from) yield name;
    }
  }

  /**
   * Removes a whole window. It first writes a RETIRED marker, so that readers skip the window. That
   * marker is removed last, so that a later run finds any leftovers.
   */
  async #removeWindow(window: string): Promise<void> {
    const archive = this.#archive;
    const retired = markerName(window, RETIRED);
    async function* names(): AsyncGenerator<string, void> {
      for (const prefix of [`${window}/`, `${MARKERS}${window}-`]) {
        for await (const { name } of archive.list(prefix)) {
          if (name !== retired && parseName(name) !== undefined) yield name;
        }
      }
    }
    const refused = this.#refused;
    await this.#moveMarker({ window, from: RETIRED }, names());
    if (this.#refused === refused && !this.#hasGivenUp) await this.#remove(retired);
  }

  /**
   * Writes a marker, and then removes the objects. The marker comes first, since it tells readers
   * that the objects have expired. A full target refuses even a marker, so a failed write is
   * retried after each batch of removals.
   * @returns whether the marker was written
   */
  async #moveMarker(
    { window, from }: { readonly window: string; readonly from: LogIndex },
    names: AsyncIterable<string>,
  ): Promise<boolean> {
    const write = () =>
      this.#archive.writeMarker(window, from).then(
        () => undefined,
        (cause: unknown) =>
          new Error(`retention can't move a marker: ${messageOf(cause)}`, { cause }),
      );
    let failure = await write();
    await this.#removeAll(names, async () => {
      failure &&= await write();
    });
    this.#problem ??= failure;
    return failure === undefined;
  }

  async #removeAll(names: AsyncIterable<string>, afterBatch?: () => Promise<void>): Promise<void> {
    const batch: string[] = [];
    const flush = async () => {
      await Promise.all(batch.splice(0).map((name) => this.#remove(name)));
      await afterBatch?.();
    };
    for await (const name of names) {
      if (this.#hasGivenUp) return;
      if (batch.push(name) === backupLimits.requestsInFlight) await flush();
    }
    await flush();
  }

  get #hasGivenUp(): boolean {
    return this.#refused >= backupLimits.refusedRemovalsMax;
  }

  /**
   * Removes one object. A failure is only recorded, so that a locked object doesn't block the
   * others.
   */
  async #remove(name: string): Promise<void> {
    try {
      await this.#archive.remove(name);
      this.#removed++;
    } catch (cause) {
      this.#refused++;
      this.#problem ??= new Error(messageOf(cause), { cause });
    }
  }
}
