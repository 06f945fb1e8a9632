import type { LogIndex, MainRevision } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { BackupError, objectError } from "../backup-error.ts";
import { entriesOf, fingerprintOf, type Segment } from "../format/entries.ts";
import type { AppliedState, ApplyRules, Manifest } from "../format/headers.ts";
import { type BaseId, manifestName, segmentName } from "../format/names.ts";
import { readLog, readParts } from "./read-objects.ts";
import type { OpenReplica, Replica } from "./replica.ts";

/** Replay stops at the first entry after which it has reached both this revision and this index. */
export interface Goal {
  readonly revision: MainRevision;
  readonly index: LogIndex;
}

/**
 * The progress of a step. "base" counts bytes, "replay" counts revisions, and "times" counts the
 * bases whose log was searched for clock steps.
 */
export interface Progress {
  readonly step: "base" | "replay" | "times";
  readonly done: number;
  readonly total: number;
}

export interface ReplayOptions<Opened extends Replica> {
  readonly archive: Archive;
  readonly openReplica: OpenReplica<Opened>;
  readonly onProgress?: (progress: Progress) => void;
}

/**
 * Loads a base (a full copy of the store) into a replica, and applies the archived log to it. On
 * the way it checks the segments' fingerprints, and that the state matches each mark.
 */
export class Replay<Opened extends Replica = Replica> {
  readonly replica: Opened;
  readonly base: Manifest;
  /** The indexes of the bases that the replayed segments refer to. */
  readonly namedBases = new Set<LogIndex>();
  readonly #options: ReplayOptions<Opened>;
  readonly #window: string;
  #index: LogIndex;
  #fingerprint: string;
  #timeMs: number | undefined;
  /** The revision at the last mark that replay has matched. */
  #checkedRevision: MainRevision;

  /** @throws BackupError about the base */
  static async open<Opened extends Replica>(
    options: ReplayOptions<Opened>,
    window: string,
    id: BaseId,
  ): Promise<Replay<Opened>> {
    const { archive, openReplica, onProgress } = options;
    const base = await archive.readManifest(window, id);
    async function* content(): AsyncGenerator<Buffer, void> {
      let done = 0;
      for await (const body of readParts(archive, window, base)) {
        done += body.length;
        onProgress?.({ step: "base", done, total: base.sizeBytes });
        yield body;
      }
    }
    const replica = await openReplica(base, content());
    const difference = differenceOf(replica, base.mark);
    if (difference === undefined) return new Replay(options, window, { base, replica });
    await replica.close();
    throw objectError("DIVERGED", manifestName(window, id), difference);
  }

  private constructor(
    options: ReplayOptions<Opened>,
    window: string,
    { base, replica }: { readonly base: Manifest; readonly replica: Opened },
  ) {
    this.replica = replica;
    this.base = base;
    this.#options = options;
    this.#window = window;
    this.#index = base.mark.index;
    this.#fingerprint = base.fingerprint;
    this.#timeMs = base.mark.timeMs;
    this.#checkedRevision = base.mark.revision;
  }

  get index(): LogIndex {
    return this.#index;
  }

  get fingerprint(): string {
    return this.#fingerprint;
  }

  /** When the cluster had the current state; undefined if the archive doesn't know. */
  get timeMs(): number | undefined {
    return this.#timeMs;
  }

  /** The last revision that can be restored, once `run` has failed with this error. */
  restorableBefore(error: BackupError): MainRevision {
    return error.code === "DIVERGED" ? this.#checkedRevision : this.replica.revision;
  }

  /**
   * Applies entries until the goal is reached.
   * @param lastRevision the expected revision at the goal, for progress reports
   * @throws BackupError, also if the log ends before the goal
   */
  async run(goal: Goal, lastRevision: MainRevision): Promise<void> {
    const { archive, onProgress } = this.#options;
    if (this.#hasReached(goal)) return;
    const start = this.replica.revision;
    for await (const segment of readLog(archive, this.#window, this.#index)) {
      await this.#apply(segment, goal);
      const done = this.replica.revision - start;
      onProgress?.({ step: "replay", done, total: Math.max(done, lastRevision - start) });
      if (this.#hasReached(goal)) return;
    }
    const next = segmentName(this.#window, this.#index + 1);
    throw objectError("MISSING", next, "is missing: the log ends before it");
  }

  #hasReached({ revision, index }: Goal): boolean {
    return this.#index >= index && this.replica.revision >= revision;
  }

  async #apply(segment: Segment, goal: Goal): Promise<void> {
    const { replica } = this;
    const { name, first, header } = segment;
    const entries = await entriesOf(segment);
    const overlap = entries[this.#index - first];
    if ((overlap ? fingerprintOf(overlap) : header.previous) !== this.#fingerprint) {
      throw objectError("FOREIGN", name, "is foreign: it continues another history");
    }
    this.namedBases.add(header.base);
    const marks = header.marks.filter(({ index }) => index > this.#index).reverse();
    let isRevisionLast = false;
    while (this.#index < header.last && !this.#hasReached(goal)) {
      const { revision } = replica;
      const backpressure = replica.apply(entries[++this.#index - first]!, this.#index);
      if (backpressure !== undefined) await backpressure;
      const hasMoved = replica.revision !== revision;
      isRevisionLast ||= hasMoved;
      if (marks.at(-1)?.index !== this.#index) continue;
      const mark = marks.pop()!;
      const difference = differenceOf(replica, mark);
      if (difference !== undefined) {
        const remedy = `restore with Kvorum ${buildOf(this.base.rules)}, which wrote the base`;
        const message = `object ${name} ${difference}; ${remedy}`;
        throw new BackupError("DIVERGED", message, { object: name });
      }
      this.#checkedRevision = mark.revision;
      // Changes without a revision, such as those of users, get the time of the mark after them.
      if (!hasMoved) [this.#timeMs, isRevisionLast] = [mark.timeMs, false];
    }
    if (isRevisionLast) {
      this.#timeMs = header.times.find(([last]) => last >= replica.revision)?.[1] ?? undefined;
    }
    this.#fingerprint = fingerprintOf(entries[this.#index - first]!);
  }
}

function differenceOf(replica: Replica, expected: AppliedState): string | undefined {
  const [actual, wanted] = [replica, expected].map(
    ({ revision, authRevision }) => `revision ${revision} and auth revision ${authRevision}`,
  );
  if (actual === wanted) return undefined;
  return `gives ${actual} at entry ${expected.index}, where the cluster had ${wanted}`;
}

/**
 * Names the build that wrote a base. Builds of 0.1.0 recorded no commit, but only this one of them
 * could write backups.
 */
function buildOf({ release }: ApplyRules): string {
  return release === "0.1.0" ? "0.1.0 (commit 06e4540)" : release;
}
