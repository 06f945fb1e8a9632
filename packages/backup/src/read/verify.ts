import type { LogIndex, MainRevision } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { asBackupError, type BackupError, isAccessProblem, objectError } from "../backup-error.ts";
import { MARKERS, manifestName, markerName, parseName, RETIRED } from "../format/names.ts";
import { missingBase, readCatalog, readEnd, type Window } from "./catalog.ts";
import { type ClockStep, findClockSteps } from "./clock-steps.ts";
import { despiteRetention, outrun } from "./despite-retention.ts";
import { missingSegment } from "./read-objects.ts";
import { Replay, type ReplayOptions } from "./replay.ts";
import type { Replica } from "./replica.ts";

export interface VerifyOptions extends ReplayOptions<Replica> {
  /** If given, only this timeline is verified. */
  readonly timeline?: string | undefined;
}

/** A range of revisions that replay has reached. Both ends are inclusive. */
export interface VerifiedRange {
  readonly timeline: string;
  readonly firstRevision: MainRevision;
  lastRevision: MainRevision;
}

export interface VerifyReport {
  readonly ranges: VerifiedRange[];
  /** Empty if the archive is intact. Otherwise it has one error for each faulty object. */
  readonly problems: BackupError[];
  /** How many bases were compared with the result of replaying from the previous base. */
  comparedBases: number;
  readonly unfinished: readonly string[];
  /**
   * The windows in which retention has meanwhile removed all that was checked. What they hold now
   * is unchecked.
   */
  readonly expired: string[];
  /** Clock steps make a restore to a time ambiguous. They don't affect a restore to a revision. */
  readonly clockSteps: readonly ClockStep[];
}

/**
 * Replays every window from its first base to its end, and compares the state with each later base.
 * After a problem it continues from the next base. Whatever expires meanwhile is left out of the
 * report.
 */
export async function verifyArchive(options: VerifyOptions): Promise<VerifyReport> {
  const first = await verifyOnce(options);
  if (first.expired.length === 0) return first;
  const second = await verifyOnce(options);
  const { ranges, problems, comparedBases } = second;
  const hasVerdict = ranges.length + problems.length + comparedBases + first.comparedBases > 0;
  if (!hasVerdict) throw outrun(options.archive);
  return second;
}

async function verifyOnce(options: VerifyOptions): Promise<VerifyReport> {
  const { archive, timeline } = options;
  const { windows, unfinished } = await despiteRetention(
    archive,
    () => readCatalog(archive, timeline),
    { isFinal: () => false },
  );
  const report: Findings = {
    ranges: [],
    problems: [],
    comparedBases: 0,
    unfinished,
    expired: [],
  };
  for (const window of windows) {
    const check = new WindowCheck(options, window);
    await check.run();
    const now = await archive.windows();
    const from = now.has(window.name) ? now.get(window.name) : RETIRED;
    const isLast = window === windows.findLast((other) => other.timeline === window.timeline);
    // A window that retention has removed in favour of a later one is not reported as expired.
    if (!check.addTo(report, from) && (from !== RETIRED || isLast))
      report.expired.push(window.name);
  }
  const readable = windows.filter(({ timeline }) =>
    report.ranges.some((range) => range.timeline === timeline),
  );
  return { ...report, clockSteps: (await findClockSteps(readable, options)).clockSteps };
}

type Findings = Omit<VerifyReport, "clockSteps">;

/** Verifies one window. */
class WindowCheck {
  readonly #options: VerifyOptions;
  readonly #archive: Archive;
  readonly #window: Window;
  readonly #ranges: VerifiedRange[] = [];
  /** Each problem, with the index of the last base before it. */
  readonly #problems: { readonly problem: BackupError; readonly base: LogIndex }[] = [];
  #comparedBases = 0;
  readonly #namedBases = new Set<LogIndex>();
  /** Undefined before the first base, and after a problem in the log. */
  #replay: Replay | undefined;
  #base: LogIndex = 0;

  constructor(options: VerifyOptions, window: Window) {
    this.#options = options;
    this.#archive = options.archive;
    this.#window = window;
  }

  async run(): Promise<void> {
    const { name, from, bases } = this.#window;
    if (from === undefined) this.#note(objectError("MISSING", `${MARKERS}${name}-*`, "is missing"));
    else await this.#archive.read(markerName(name, from)).catch(this.#note);
    this.#base = bases.at(-1)?.index ?? 0;
    // The last segment may expire between its listing and its read.
    const findEnd = () => readEnd(this.#archive, this.#window);
    const end = await despiteRetention(this.#archive, findEnd, { isFinal: () => true }).catch(
      this.#note,
    );
    // If both the marker and the end are inaccessible, the key is wrong or the window is in cold
    // storage. Going on would only report every object.
    if (this.#problems.filter(({ problem }) => isAccessProblem(problem)).length === 2) return;
    try {
      for (const [i, base] of bases.entries()) {
        this.#base = base.index;
        const loaded = await Replay.open(this.#options, name, base).catch(this.#note);
        if (loaded !== undefined) await this.#continueFrom(loaded);
        const next = bases[i + 1];
        const index = next?.index ?? end?.index ?? Number.POSITIVE_INFINITY;
        await this.#replayTo(index, next?.revision ?? end?.mark.revision ?? 0);
        if (this.#replay === undefined) {
          await this.#checkSegments(base.index, index).catch(this.#note);
        }
      }
    } finally {
      await this.#replay?.replica.close();
    }
    await this.#checkNames().catch(this.#note);
  }

  /**
   * Adds the results to the report, except those about objects that have expired meanwhile.
   * @param from the index at which the window's marker is now
   * @returns false if all bases that were checked have expired
   */
  addTo(report: Findings, from: LogIndex | undefined): boolean {
    const hasMoved = from !== undefined && from !== this.#window.from;
    const first = this.#window.bases.find(({ index }) => index === from);
    const start = hasMoved
      ? (first ?? { index: from, revision: Number.POSITIVE_INFINITY })
      : { index: 0, revision: 0 };
    for (const { problem, base } of this.#problems) {
      if (problem.code === "MISSING" && base < start.index) continue;
      if (report.problems.some(({ object }) => object === problem.object)) continue;
      report.problems.push(problem);
    }
    for (const range of this.#ranges) {
      const firstRevision = Math.max(range.firstRevision, start.revision);
      if (firstRevision <= range.lastRevision) report.ranges.push({ ...range, firstRevision });
    }
    report.comparedBases += this.#comparedBases;
    return !hasMoved || first !== undefined;
  }

  async #continueFrom(loaded: Replay): Promise<void> {
    const replayed = this.#replay;
    this.#replay = loaded;
    const { mark } = loaded.base;
    if (replayed !== undefined) {
      const differing = await differencesOf(replayed, loaded).finally(() =>
        replayed.replica.close(),
      );
      this.#comparedBases++;
      if (differing.length === 0) return;
      const problem = `differs from the replay of the base before it, in: ${differing.join(", ")}`;
      this.#note(objectError("DIVERGED", manifestName(this.#window.name, mark), problem));
      // It is unknown where between the two bases the replay went wrong, so none of it is verified.
      this.#ranges.at(-1)!.lastRevision = replayed.base.mark.revision;
    }
    const { timeline } = this.#window;
    this.#ranges.push({
      timeline,
      firstRevision: mark.revision,
      lastRevision: mark.revision,
    });
  }

  async #replayTo(index: LogIndex, lastRevision: MainRevision): Promise<void> {
    const replay = this.#replay;
    if (replay === undefined) return;
    const problem = await replay.run({ revision: 0, index }, lastRevision).catch(asBackupError);
    for (const base of replay.namedBases) this.#namedBases.add(base);
    const range = this.#ranges.at(-1)!;
    range.lastRevision = problem ? replay.restorableBefore(problem) : replay.replica.revision;
    if (!problem) return;
    this.#note(problem);
    this.#replay = undefined;
    await replay.replica.close();
  }

  /** Reads the segments that replay could not reach, to report any further problems among them. */
  async #checkSegments(after: LogIndex, upTo: LogIndex): Promise<void> {
    const { name } = this.#window;
    let end: LogIndex | undefined;
    for await (const listed of this.#archive.segments(name, after)) {
      if (listed.first > upTo) return;
      if (end !== undefined && listed.first > end + 1) {
        this.#note(missingSegment(name, end));
      }
      const segment = await this.#archive.readSegment(listed).catch(this.#note);
      end = segment && Math.max(end ?? 0, segment.header.last);
    }
  }

  /**
   * Reports foreign names, and bases that are referred to but missing. It lists the window again,
   * since a running cluster may have added a base that a segment refers to.
   */
  async #checkNames(): Promise<void> {
    const { name: window, from = 0 } = this.#window;
    const present = new Set<LogIndex>();
    for await (const { name } of this.#archive.list(`${window}/`)) {
      const parsed = parseName(name);
      if (parsed?.kind === "manifest") present.add(parsed.base.index);
      if (parsed !== undefined) continue;
      const shown = JSON.stringify(name).slice(1, -1);
      this.#note(objectError("FOREIGN", shown, "is foreign: no backup writes such a name"));
    }
    for (const index of [from, ...this.#namedBases]) {
      if (index > 0 && index >= from && !present.has(index)) {
        this.#problems.push({ problem: missingBase(this.#window, index), base: index });
      }
    }
  }

  readonly #note = (error: unknown): undefined => {
    this.#problems.push({ problem: asBackupError(error), base: this.#base });
  };
}

async function differencesOf(replayed: Replay, loaded: Replay): Promise<string[]> {
  const [left, right] = [await replayed.replica.digest(), await loaded.replica.digest()];
  const differing = Object.keys(right).filter((part) => left[part] !== right[part]);
  return replayed.fingerprint === loaded.fingerprint ? differing : ["history", ...differing];
}
