import type { Clock, Term, Timer } from "@kvorum/base";
import type { Archive } from "../archive.js";
import { markerName, newTimeline, timelineOf, windowName } from "../format/names.js";
import { backupLimits } from "../limits.js";
import { type Head, headOfBase, type Located, locate } from "./locate.js";
import { Marks } from "./marks.js";
import type { BackupLogger, BackupSource } from "./source.js";
import { BackupStatus } from "./status.js";
import { uploadBase } from "./upload-base.js";
import { WindowWriter, type WindowWriterOptions } from "./window-writer.js";

export interface ArchiverOptions {
  readonly archive: Archive;
  readonly source: BackupSource;
  readonly clock: Clock;
  readonly logger: BackupLogger;
  readonly retentionMs: number;
}

/** The work of one role. Aborted when the member gains or loses leadership, or its window ends. */
interface Session {
  /** Undefined for a follower. */
  readonly term: Term | undefined;
  readonly controller: AbortController;
  writer?: WindowWriter;
  /** When the log's job and the maintenance may run again. */
  logDueMs: number;
  maintenanceDueMs: number;
}

/**
 * Runs on every member, once a second. The leader finds the end of its cluster's timeline and
 * appends to it, or begins a window with a base. A follower only looks how far the archive goes, so
 * that it keeps the entries it would need as the next leader. No failure here reaches the member.
 */
export class Archiver {
  readonly status: BackupStatus;
  readonly #options: ArchiverOptions;
  readonly #marks = new Marks();
  readonly #foreign = new Set<string>();
  readonly #timer: Timer;
  #session = newSession(undefined);
  /** The archive's end, as last seen. */
  #head: Head | undefined;
  /** Set when this member's window must end, until the next one has its base. */
  #gapReason: string | undefined;
  /** The timeline that this member has begun, while that has no base yet. */
  #begun: string | undefined;
  #logJob: Promise<void> | undefined;
  #maintenanceJob: Promise<void> | undefined;
  #retaining: Promise<void> | undefined;

  constructor(options: ArchiverOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.status = new BackupStatus(clock, logger);
    this.#timer = clock.every(backupLimits.shipIntervalMs, () => this.#tick());
  }

  /** The age of the oldest entry that is not known to be archived. */
  get lagMs(): number {
    const { oldest } = this.#marks;
    return oldest === undefined ? 0 : Math.max(0, this.#options.clock.wallMs() - oldest.timeMs);
  }

  get isActive(): boolean {
    return this.#session.term !== undefined;
  }

  /** A leader first uploads its last entries, unless the target takes too long. */
  async stop(): Promise<void> {
    this.#timer.clear();
    const session = this.#session;
    const { controller } = session;
    const timer = this.#options.clock.after(backupLimits.stopTimeoutMs, () => controller.abort());
    if (session.term !== undefined) {
      await this.#logJob;
      this.#mark();
      const canShip = session.writer !== undefined && !controller.signal.aborted;
      if (canShip) await this.#runLog(session);
    }
    timer.clear();
    controller.abort();
    await this.settled();
  }

  /** Resolves when the jobs that are running now have ended. */
  async settled(): Promise<void> {
    await Promise.all([this.#logJob, this.#maintenanceJob, this.#retaining]);
  }

  #tick(): void {
    const { source, clock } = this.#options;
    this.#mark();
    const term = source.leaderTerm();
    if (term !== this.#session.term) {
      this.#gapReason = undefined;
      this.status.forget("maintenance");
      this.#endSession(term);
    }
    const session = this.#session;
    const { writer } = session;
    // Also during a long upload, or the WAL would outgrow its bound.
    this.#retaining ??= this.#retain().finally(() => {
      this.#retaining = undefined;
    });
    if (clock.nowMs() >= session.logDueMs && source.applied() !== undefined) {
      this.#logJob ??= this.#runLog(session).finally(() => {
        this.#logJob = undefined;
      });
    }
    if (writer !== undefined && clock.nowMs() >= session.maintenanceDueMs) {
      this.#maintenanceJob ??= this.#runMaintenance(session, writer).finally(() => {
        this.#maintenanceJob = undefined;
      });
    }
  }

  #mark(): void {
    const { source, clock } = this.#options;
    const state = source.applied();
    if (state === undefined || state.index <= (this.#head?.index ?? 0)) return;
    this.#marks.add({ ...state, timeMs: Math.round(clock.wallMs()) });
  }

  #endSession(nextTerm: Term | undefined): void {
    this.#session.controller.abort();
    this.#session = newSession(nextTerm);
  }

  async #retain(): Promise<void> {
    try {
      await this.#options.source.retain(this.#head?.index ?? 0);
    } catch (error) {
      this.status.failed("log", error, this.lagMs);
    }
  }

  async #runLog(session: Session): Promise<void> {
    try {
      await (session.term === undefined ? this.#follow(session) : this.#lead(session));
      this.status.succeeded("log");
    } catch (error) {
      if (!session.controller.signal.aborted) this.status.failed("log", error, this.lagMs);
    }
  }

  async #runMaintenance(session: Session, writer: WindowWriter): Promise<void> {
    try {
      await writer.maintain();
      this.status.succeeded("maintenance");
    } catch (error) {
      session.maintenanceDueMs = this.#options.clock.nowMs() + backupLimits.baseRetryMs;
      if (!session.controller.signal.aborted) this.status.failed("maintenance", error, this.lagMs);
    }
  }

  async #follow(session: Session): Promise<void> {
    if (this.#marks.oldest === undefined) return;
    session.logDueMs = this.#options.clock.nowMs() + backupLimits.followIntervalMs;
    const located = await this.#locate(session);
    if (located.kind === "found") this.#reached(located.head);
  }

  async #lead(session: Session): Promise<void> {
    session.writer ??= new WindowWriter(this.#contextOf(session), await this.#takeOver(session));
    const { writer } = session;
    let { lostReason: reason } = writer;
    while (reason === undefined) {
      const last = this.#marks.newest;
      if (last === undefined) return;
      const interruption = await writer.ship(last.index);
      if (interruption?.kind === "conflict") break;
      reason = interruption?.reason ?? writer.lostReason;
      this.#reached(writer.head);
    }
    session.controller.signal.throwIfAborted();
    this.#gapReason = reason;
    this.#endSession(session.term);
  }

  async #takeOver(session: Session): Promise<Head> {
    const { source, logger } = this.#options;
    await source.catchUp(session.controller.signal);
    const located = await this.#locate(session);
    if (located.kind === "found" && this.#gapReason === undefined) {
      const { window, index } = located.head;
      logger.info("continuing the backup", { timeline: timelineOf(window), index });
      return this.#reached(located.head);
    }
    // To a leader that was deposed meanwhile, its successor's uploads look like another history.
    await source.catchUp(session.controller.signal);
    if (source.leaderTerm() !== session.term) session.controller.abort();
    session.controller.signal.throwIfAborted();
    return this.#reached(await this.#beginWindow(session, located));
  }

  /** After a gap the timeline goes on only if it is known to be this cluster's. */
  async #beginWindow(session: Session, located: Located): Promise<Head> {
    const { clock, logger } = this.#options;
    const context = this.#contextOf(session);
    const known = this.#head && timelineOf(this.#head.window);
    const old = located.kind === "found" ? timelineOf(located.head.window) : undefined;
    const previous = located.kind === "gap" ? located.timeline : old;
    let timeline = previous === known ? known : undefined;
    timeline ??= this.#begun ??= newTimeline(clock.wallMs());
    const windowFor = async (index: number): Promise<string> => {
      const window = windowName(timeline, index);
      const marker = markerName(window, index);
      await context.archive.create(marker, context.archive.seal(marker, {}));
      return window;
    };
    const { window, manifest } = await uploadBase({ ...context, windowFor }).catch((error) => {
      session.logDueMs = clock.nowMs() + backupLimits.baseRetryMs;
      throw error;
    });
    const reason = this.#gapReason ?? (located.kind === "gap" ? located.reason : undefined);
    const fields = { timeline, "first-revision": manifest.mark.revision };
    if (reason !== undefined) {
      this.status.gaps++;
      const message = "the backup has a gap; revisions before the new base may not be restorable";
      logger.warn(message, { ...fields, "previous-timeline": previous, reason });
    } else logger.info("began a backup timeline", fields);
    this.#gapReason = undefined;
    this.#begun = undefined;
    return headOfBase(window, manifest);
  }

  #locate(session: Session): Promise<Located> {
    const known = this.#head && timelineOf(this.#head.window);
    const trustsKnown = session.term === undefined;
    return locate({ ...this.#contextOf(session), known, trustsKnown, foreign: this.#foreign });
  }

  #reached(head: Head): Head {
    this.#head = head;
    this.#marks.dropUpTo(head.index);
    this.status.revision = head.mark.revision;
    this.status.baseTimeMs = head.base.mark.timeMs;
    return head;
  }

  #contextOf({ controller: { signal } }: Session): WindowWriterOptions {
    const archive = this.#options.archive.withSignal(signal);
    return { ...this.#options, archive, signal, marks: this.#marks, status: this.status };
  }
}

function newSession(term: Term | undefined): Session {
  return { term, controller: new AbortController(), logDueMs: 0, maintenanceDueMs: 0 };
}
