import { type Clock, type MainRevision, type Timer, utf8 } from "@kvorum/base";
import { extendCrc32c } from "@kvorum/base/checksum";
import type { RawNode } from "@kvorum/raft";
import type { MemberParts } from "../../../boot/open-member.ts";
import { memberPath } from "../../../data-dir/data-dir-paths.ts";
import type { Position } from "../../../data-dir/stores/position.ts";
import type { Consensus } from "../../../replication/consensus/consensus.ts";
import type { ReadIndexQueue } from "../../../replication/consensus/read-index.ts";
import { diagnosticsLimits } from "../limits.ts";
import { SpansFile, type SpansFileOptions } from "./spans-file.ts";
import { type RevisionAt, type Span, TERM_MODULUS, TimeSpans } from "./time-spans.ts";

export interface RevisionTimesOptions {
  readonly clock: Clock;
  /** Undefined: nothing is kept for a next start. */
  readonly file: SpansFileOptions | undefined;
  /** Names the cluster and the member. */
  readonly owner: string;
  readonly node: Pick<RawNode, "leader" | "lastIndex" | "termAt">;
  readonly reads: Pick<ReadIndexQueue, "wait">;
  readonly revision: () => MainRevision;
  /** The position of the last applied entry. */
  readonly position: () => Position;
  readonly spansMax?: number;
}

/**
 * This member's map of revision to wall clock time. Entries carry no time, and the moment of
 * applying one is only an upper bound: it may be replayed, or arrive after a partition. The lower
 * bound comes from a probe, a linearizable read twice a second. Whatever the store lacks when the
 * read is ready was committed after the read began. A time is known if both bounds are close.
 *
 *     probe begins    ready at 7        8 and 9 applied    next probe ready
 *     ----|--------------|------------------|--|----------------|------->
 *         fromMs                               toMs             span (7, 9] is added
 *
 * Times are what the clock showed then. A time that a clock step skipped or repeated is unknown.
 */
export class RevisionTimes {
  readonly #options: RevisionTimesOptions;
  readonly #spans: TimeSpans;
  readonly #file: SpansFile | undefined;
  /** The newest revision seen, and when it was applied. */
  #revision: MainRevision = 0;
  #appliedMs = 0;
  /** Revisions after the last span were written later than this; 0 if unknown. */
  #confirmedMs = 0;
  /** The wall clock minus the monotonic clock, at the last reading. */
  #offsetMs: number;
  #lastWallMs = 0;
  /** The probe in flight. A clock step voids its `startMs`. */
  #probe: { startMs: number } | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  static of(parts: MemberParts, { node, reads }: Consensus): RevisionTimes {
    const { clock, fs, logger, isEphemeral } = parts.options;
    const { dataDir, log } = parts.disk;
    const path = memberPath(dataDir, "revisionTimes");
    return new RevisionTimes({
      clock,
      node,
      reads,
      file: isEphemeral ? undefined : { fs, path, clock, logger },
      owner: `${log.clusterId} ${log.memberId}`,
      revision: () => parts.opened.store.currentRevision,
      position: () => parts.position.current,
    });
  }

  constructor(options: RevisionTimesOptions) {
    const { clock, file, owner, spansMax = diagnosticsLimits.spansMax } = options;
    this.#options = options;
    // Another format needs another seed, so that each release ignores a file that it can't read.
    this.#spans = new TimeSpans({ crcSeed: extendCrc32c(utf8(`format 1 ${owner}`), 0), spansMax });
    this.#file = file && new SpansFile(this.#spans, file);
    this.#offsetMs = clock.wallMs() - clock.nowMs();
  }

  /** Call before an entry is applied. Never fails: without a usable file, times are unknown. */
  async open(): Promise<void> {
    await this.#file?.load((span) => this.#isRolledBack(span));
    const { last } = this.#spans;
    if (last === undefined) return;
    this.#revision = last.revision;
    this.#lastWallMs = last.toMs;
    const wallMs = this.#wallClockMs();
    if (wallMs + 1 < last.toMs) this.#stepped({ fromMs: last.toMs, toMs: wallMs });
  }

  /** Starts the probes. */
  start(): void {
    if (this.#isClosed) return;
    this.#timer = this.#options.clock.every(diagnosticsLimits.probeIntervalMs, () => this.#tick());
    this.#tick();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.clear();
    this.#endSpan();
    if (this.#spans.last !== undefined) await this.#file?.close();
  }

  /** Call after each batch of entries, and after a snapshot. */
  applied(): void {
    const revision = this.#options.revision();
    if (revision <= this.#revision) return;
    // The clock rounds down, and this must be an upper bound.
    this.#appliedMs = this.#readClock() + 1;
    this.#revision = revision;
  }

  /** When the revision was written, in ms since 1970; up to about a second late, never early. */
  timeOf(revision: MainRevision): number | undefined {
    if (revision > (this.#spans.last?.revision ?? 0)) this.#endSpan();
    return this.#spans.timeOf(revision);
  }

  /** The newest revision at a time. It may lack the last second's writes, but has no later one. */
  revisionAt(timeMs: number): RevisionAt {
    const nowMs = this.#readClock();
    this.#endSpan();
    return this.#spans.revisionAt(timeMs, { nowMs, confirmedMs: this.#confirmedMs });
  }

  #tick(): void {
    const { node, reads } = this.#options;
    const startMs = this.#readClock();
    if (this.#probe !== undefined || node.leader === 0n) {
      // Entries that arrive after the outage must not make the earlier ones unknown.
      this.#save();
      return;
    }
    const probe = { startMs };
    this.#probe = probe;
    reads.wait({
      isProbe: true,
      ready: () => {
        this.#probe = undefined;
        this.applied();
        this.#save();
        this.#confirmedMs = probe.startMs;
      },
      failed: () => {
        this.#probe = undefined;
      },
    });
  }

  #save(): void {
    this.#endSpan();
    if (this.#spans.last !== undefined) this.#file?.save();
  }

  #endSpan(): void {
    if (this.#revision <= (this.#spans.last?.revision ?? 0)) return;
    this.#add({ fromMs: this.#confirmedMs, toMs: this.#appliedMs });
  }

  #add(times: Pick<Span, "fromMs" | "toMs">): void {
    if (this.#spans.isFull) {
      this.#spans.shrink();
      this.#file?.invalidate();
    }
    this.#spans.add({ revision: this.#revision, ...times, position: this.#options.position() });
  }

  /** The wall clock, which never goes back except by a step that this records. */
  #readClock(): number {
    const wallMs = this.#wallClockMs();
    const offsetMs = wallMs - this.#options.clock.nowMs();
    const stepMs = Math.round(offsetMs - this.#offsetMs);
    this.#offsetMs = offsetMs;
    const isStep =
      Math.abs(stepMs) >= diagnosticsLimits.clockStepMsMin ||
      this.#lastWallMs - wallMs >= diagnosticsLimits.clockStepMsMin;
    if (isStep)
      this.#stepped({ fromMs: Math.max(this.#lastWallMs, wallMs - stepMs), toMs: wallMs });
    this.#lastWallMs = Math.max(this.#lastWallMs, wallMs);
    return this.#lastWallMs;
  }

  #wallClockMs(): number {
    return Math.max(0, Math.ceil(this.#options.clock.wallMs()));
  }

  /** A suspended machine looks the same, so what was confirmed before says nothing any more. */
  #stepped(step: Pick<Span, "fromMs" | "toMs">): void {
    this.#endSpan();
    if (this.#spans.last !== undefined) this.#add(step);
    this.#lastWallMs = step.toMs;
    this.#confirmedMs = 0;
    if (this.#probe !== undefined) this.#probe.startMs = 0;
  }

  /** The log no longer has the span's entry, so its revisions will be given to other writes. */
  #isRolledBack({ position: { index, term } }: Span): boolean {
    const { node } = this.#options;
    return index > node.lastIndex || (node.termAt(index) ?? term) % TERM_MODULUS !== term;
  }
}
