import { type LogIndex, messageOf, pause, type Term, type Timer } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { newTimeline, timelineOf, windowName } from "../format/names.ts";
import { backupLimits } from "../limits.ts";
import { Fence } from "../owner/fence.ts";
import { type Claimed, Ownership } from "../owner/ownership.ts";
import { retentionIntervalMs } from "./expiry.ts";
import { type Head, headOfBase, type Located, locate } from "./locate.ts";
import { Marks } from "./marks.ts";
import { applyRetention } from "./retention.ts";
import type { BackupSource } from "./source.ts";
import {
  askPeers,
  type BackupPeers,
  type BackupStanding,
  type PeerStanding,
  StandIn,
} from "./stand-in.ts";
import { StateFile, type StateFileOptions } from "./state-file.ts";
import { BackupStatus } from "./status.ts";
import { uploadBase } from "./upload-base.ts";
import { type Interruption, WindowWriter, type WindowWriterOptions } from "./window-writer.ts";

export interface ArchiverOptions extends StateFileOptions {
  readonly archive: Archive;
  readonly source: BackupSource;
  readonly peers: BackupPeers;
  /** --restore-from-backup */
  readonly restores?: boolean | undefined;
}

/**
 * The state of one period as leader or as follower. It is aborted when the member gains or loses
 * leadership, or when its window ends.
 */
interface Session {
  /** The term in which this member leads or stands in; undefined for any other follower. */
  readonly term: Term | undefined;
  readonly controller: AbortController;
  writer?: WindowWriter;
  /** The timeline that this leader has found to be its cluster's. Retention touches no other. */
  timeline?: string | undefined;
  /** The timeline that it writes to, which may have no base yet, and whether it has begun it. */
  uploading?: { readonly timeline: string; readonly isNew: boolean };
  /** When each job may run again. */
  logDueMs: number;
  maintenanceDueMs: number;
  retentionDueMs: number;
}

/**
 * Runs the continuous backup on a member, with a tick every second. format/names.ts defines the
 * terms.
 *
 * The leader finds the end of its cluster's timeline, and appends segments to it. If it can't
 * continue that timeline, it begins a new window with a base. A follower only checks where the
 * archive ends, so that it keeps the entries that it would need as the next leader. If the leader
 * makes no backup, one follower stands in, and counts as the leader here.
 *
 * A failure of the backup never affects the member. Only the `fence` can keep it from serving.
 */
export class Archiver {
  readonly status: BackupStatus;
  readonly ownership: Ownership;
  readonly fence: Fence;
  readonly #options: ArchiverOptions;
  readonly #marks = new Marks();
  readonly #foreign = new Set<string>();
  readonly #state: StateFile;
  readonly #standIn: StandIn;
  readonly #timer: Timer;
  readonly #stopped = new AbortController();
  #session = newSession(undefined);
  /** The archive's end, as last seen. */
  #head: Head | undefined;
  /** The member's applied index when it first saw the archive's end. */
  #inheritedIndex: LogIndex | undefined;
  /** Why the current window had to end. It is set until the next window has its first base. */
  #gapReason: string | undefined;
  /** The new timeline that this member has named, until that has a base. Retries reuse the name. */
  #begun: string | undefined;
  /** A wall-clock time. Any unfinished base that began before it is no longer being uploaded. */
  #abandonedBeforeMs = 0;
  #mountPoint = "";
  #logJob: Promise<void> | undefined;
  #maintenanceJob: Promise<void> | undefined;
  #retentionJob: Promise<void> | undefined;
  #retaining: Promise<void> | undefined;
  #peersJob: Promise<void> | undefined;

  constructor(options: ArchiverOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.status = new BackupStatus(clock, logger);
    this.#state = new StateFile(options);
    this.#standIn = new StandIn(options.peers);
    const archive = options.archive.withSignal(this.#stopped.signal);
    const shared = { ...options, archive, state: this.#state, status: this.status };
    const uploadsTo = () => this.#session.uploading;
    this.ownership = new Ownership({ ...shared, uploadsTo, onChecked: () => this.#checked() });
    const { ownership } = this;
    const { restores = false } = options;
    this.fence = new Fence({ ...shared, url: archive.url, ownership, restores });
    this.#timer = clock.every(backupLimits.shipIntervalMs, () => this.#tick());
    // The first leader may ask for the mount point before this member's first tick.
    this.#beginPeersJob();
  }

  /** The age of the oldest entry that is not known to be archived, counted from this start on. */
  get lagMs(): number {
    return this.#marks.ageMs(this.#options.clock.nowMs());
  }

  /**
   * Whether `lagMs` is the whole lag. Entries carry no time, so those from before this start may be
   * of any age. The lag is unknown until the member has seen them in the archive.
   */
  get isLagKnown(): boolean {
    return this.#inheritedIndex !== undefined && this.#head!.index >= this.#inheritedIndex;
  }

  get isActive(): boolean {
    return this.#session.term !== undefined && !this.#stopped.signal.aborted;
  }

  get standing(): BackupStanding {
    const { archive, source, peers } = this.#options;
    const { url } = archive;
    const term = source.applied() === undefined ? 0 : (peers.followed()?.term ?? 0);
    const hasArchive = this.#state.url === url;
    const { role, claimRule } = this.ownership;
    const timeline = this.#knownTimeline();
    const isOwner = role?.kind === "owner" || (role?.kind === "unowned" && timeline !== undefined);
    const { serving, reason: fence } = this.fence;
    const ofOwner = { isOwner, timeline, serving, fence, claimRule };
    const { isActive } = this;
    return { url, hasArchive, mountPoint: this.#mountPoint, isActive, term, ...ofOwner };
  }

  /** As `Ownership.claim`. */
  claim(): Promise<Claimed> {
    return this.ownership.claim(this.#session.uploading?.timeline ?? this.#knownTimeline());
  }

  /**
   * Stops the backup. A leader first uploads its last entries. A sole member with
   * --restore-from-backup then releases the archive, so that its successor starts at once.
   * @throws Error if such a member could not upload them, since its disk may not outlast it
   */
  async stop(): Promise<void> {
    const { source, peers, restores = false } = this.#options;
    this.#timer.clear();
    this.fence.stop();
    // A member may stop before any tick has seen it lead, as that of a short program does.
    if (this.#uploaderTerm() !== undefined) this.#noticeLeadership();
    const releases = restores && peers.ids().length === 0;
    const uploads = this.isActive && source.applied() !== undefined && !this.#isFencedOut();
    const lack = uploads ? await this.#shipLast({ releases }) : undefined;
    this.#abort();
    await this.settled();
    await this.#state.flush();
    if (lack !== undefined && releases) throw new Error(lack);
  }

  /** Resolves when the running upload of segments has ended. A base may still be in progress. */
  async shipped(): Promise<void> {
    await this.#logJob;
  }

  /** Resolves when the jobs that are running now have ended. */
  async settled(): Promise<void> {
    const jobs = [this.#logJob, this.#maintenanceJob, this.#retentionJob];
    await Promise.all([...jobs, this.#retaining, this.#peersJob, this.ownership.settled()]);
  }

  /** @returns what the archive lacks, if anything */
  async #shipLast({ releases }: { readonly releases: boolean }): Promise<string | undefined> {
    const { clock, logger, source, archive } = this.#options;
    const { stopTimeoutMs, stopStallMs, stopRetryMs } = backupLimits;
    const { signal } = this.#stopped;
    const deadline = clock.after(stopTimeoutMs, () => this.#abort());
    let progress = { bytes: this.status.uploadedBytes, timeMs: clock.nowMs() };
    const watch = clock.every(stopRetryMs, () => {
      const bytes = this.status.uploadedBytes;
      if (bytes > progress.bytes) progress = { bytes, timeMs: clock.nowMs() };
      else if (clock.nowMs() - progress.timeMs >= stopStallMs) this.#abort();
    });
    await this.shipped();
    this.#mark();
    const last = source.applied();
    const isShipped = () => (this.#head?.index ?? 0) >= (last?.index ?? 0);
    while (!signal.aborted && !this.#isFencedOut()) {
      const session = this.#session;
      await this.#runLog(session);
      // After a gap or a conflict, a new session goes on.
      if (session !== this.#session) continue;
      // Any other member keeps the entries on its disk, and must not delay its stop.
      if (isShipped() || !releases) break;
      await unlessAborted(pause(clock, stopRetryMs), signal);
    }
    if (releases && isShipped()) {
      await this.ownership.release().catch((error: unknown) => {
        logger.warn("failed to release the backup archive", { error: messageOf(error) });
      });
    }
    deadline.clear();
    watch.clear();
    if (isShipped() || this.#isFencedOut()) return undefined;
    const first = this.#head && this.#head.mark.revision + 1;
    const revisions = `revisions ${first === undefined ? "up" : first} to ${last!.revision}`;
    const entries = (first ?? 0) > last!.revision ? "changes without a revision" : revisions;
    const lack = `the backup at ${archive.url} may lack this member's last entries: ${entries}`;
    logger.error(lack, { error: this.status.lastError ?? "the upload took too long" });
    return lack;
  }

  #abort(): void {
    this.#session.controller.abort();
    this.#stopped.abort();
  }

  /** A cluster that serves nothing must not add a timeline, which would stop the next restore. */
  #isFencedOut(): boolean {
    return this.fence.reason !== undefined && this.fence.serving !== "yes";
  }

  #knownTimeline(): string | undefined {
    const timeline = this.#head && timelineOf(this.#head.window);
    return timeline === undefined || this.#foreign.has(timeline) ? undefined : timeline;
  }

  /** Leaves the owner's timeline to the owner. A restore may have continued this cluster's. */
  #checked(): void {
    this.fence.decide();
    const { role } = this.ownership;
    const timeline = role && "problem" in role ? role.owner?.timeline : undefined;
    if (!timeline || this.#foreign.has(timeline)) return;
    this.#foreign.add(timeline);
    if (this.#session.uploading?.timeline === timeline) this.#endSession(this.#session.term);
  }

  #tick(): void {
    const { source, clock } = this.#options;
    this.#mark();
    this.#state.tick();
    // If the wall clock steps back, the base in flight must not look abandoned.
    this.#abandonedBeforeMs = Math.min(this.#abandonedBeforeMs, clock.wallMs());
    this.#noticeLeadership();
    const session = this.#session;
    const { writer } = session;
    // This runs even during a long upload. Otherwise the WAL could outgrow its limit.
    this.#retaining ??= this.#retain().finally(() => {
      this.#retaining = undefined;
    });
    this.#beginPeersJob();
    this.ownership.tick();
    this.fence.tick();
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
    // Retention runs even without a writer, and doesn't wait for uploads. On a full target, uploads
    // can succeed only after retention has freed space.
    const { timeline } = session;
    if (timeline !== undefined && clock.nowMs() >= session.retentionDueMs) {
      this.#retentionJob ??= this.#runRetention(session, timeline).finally(() => {
        this.#retentionJob = undefined;
      });
    }
  }

  #uploaderTerm(): Term | undefined {
    return this.#options.source.leaderTerm() ?? this.#standIn.term;
  }

  #beginPeersJob(): void {
    this.#peersJob ??= unlessAborted(this.#consultPeers(), this.#stopped.signal).finally(() => {
      this.#peersJob = undefined;
    });
  }

  async #consultPeers(): Promise<void> {
    await this.#state.loaded;
    if (!this.standing.hasArchive) {
      // The uploads and the follower's checks report a target that fails.
      this.#mountPoint = await this.#options.archive.mountPoint().catch(() => "");
    }
    const { standing } = this;
    await Promise.all([this.#standIn.choose(standing), standing.hasArchive || this.#askPeers()]);
  }

  /** A member without the volume sees an empty directory. Only the others can tell it better. */
  async #askPeers(): Promise<PeerStanding[]> {
    const { archive, peers } = this.#options;
    const standings = await askPeers(peers, archive.url);
    for (const { mountPoint } of standings) archive.expectMount(mountPoint);
    const isKnown = standings.some(({ hasArchive }) => hasArchive);
    if (isKnown && !this.#stopped.signal.aborted) this.#state.heardOf(archive.url);
    return standings;
  }

  /** Begins a new session if the member has gained or lost leadership, or leads in another term. */
  #noticeLeadership(): void {
    const term = this.#uploaderTerm();
    if (term === this.#session.term) return;
    this.#gapReason = undefined;
    this.status.forgetLeadership();
    this.#endSession(term);
  }

  /** Records the member's applied state and the time, unless that state is already archived. */
  #mark(): void {
    const { source, clock } = this.#options;
    const state = source.applied();
    if (state === undefined || state.index <= (this.#head?.index ?? 0)) return;
    this.#marks.add({ ...state, timeMs: Math.round(clock.wallMs()) }, clock.nowMs());
  }

  #endSession(nextTerm: Term | undefined): void {
    this.#session.controller.abort();
    this.#session = newSession(nextTerm);
    if (this.#stopped.signal.aborted) this.#session.controller.abort();
    this.#abandonedBeforeMs = Math.round(this.#options.clock.wallMs());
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
      if (!session.controller.signal.aborted) this.#progressed(writer);
    } catch (error) {
      if (session === this.#session) this.#abandonedBeforeMs = this.#options.clock.wallMs() + 1;
      session.maintenanceDueMs = this.#options.clock.nowMs() + backupLimits.baseRetryMs;
      if (!session.controller.signal.aborted) this.status.failed("maintenance", error, this.lagMs);
    }
  }

  async #runRetention(session: Session, timeline: string): Promise<void> {
    const { archive, clock, logger, retentionMs, observedAgeMs } = this.#contextOf(session);
    const ages = { retentionMs, wallMs: clock.wallMs(), observedAgeMs };
    const intervalMs = retentionIntervalMs(retentionMs);
    try {
      await this.ownership.check();
      const abandonedBeforeMs = this.#abandonedBeforeMs;
      const result = await applyRetention(archive, { ...ages, timeline, abandonedBeforeMs });
      const { removed, problem } = result;
      if (session === this.#session) this.status.retained(result);
      if (removed > 0) logger.info("removed expired backup objects", { objects: removed });
      session.retentionDueMs = clock.nowMs() + intervalMs;
      if (problem === undefined) this.status.succeeded("retention");
      else if (session === this.#session) this.status.failed("retention", problem, this.lagMs);
    } catch (error) {
      session.retentionDueMs = clock.nowMs() + Math.min(intervalMs, backupLimits.baseRetryMs);
      if (!session.controller.signal.aborted) this.status.failed("retention", error, this.lagMs);
    }
  }

  async #follow(session: Session): Promise<void> {
    if (this.#marks.oldest === undefined) return;
    session.logDueMs = this.#options.clock.nowMs() + backupLimits.followIntervalMs;
    const located = await this.#locate(session);
    if (located.kind !== "found") return;
    this.#reached(located.head);
    this.status.archived(located.head.mark.revision);
  }

  async #lead(session: Session): Promise<void> {
    // After an outage, a restore may have replaced this cluster.
    await this.ownership.checked();
    if (this.ownership.role === undefined || this.#isFencedOut()) return;
    if (session.writer === undefined) {
      const start = await this.#takeOver(session);
      if (start === undefined) return;
      session.writer = new WindowWriter(this.#contextOf(session), start);
      await this.#writeTo(session, { timeline: timelineOf(start.head.window), isNew: start.isNew });
    }
    const { writer } = session;
    session.timeline = timelineOf(writer.head.window);
    let interruption: Interruption | undefined = writer.interruption;
    while (interruption === undefined) {
      this.#progressed(writer);
      const last = this.#marks.newest;
      if (last === undefined) return;
      interruption = (await writer.ship(last.index)) ?? writer.interruption;
    }
    session.controller.signal.throwIfAborted();
    if (interruption.kind === "rollback") this.status.lost(interruption.reason);
    this.#gapReason = interruption.kind === "gap" ? interruption.reason : undefined;
    this.#endSession(session.term);
  }

  /** Has the owner record name the timeline, if this cluster is the owner or becomes the first. */
  async #writeTo(session: Session, uploading: NonNullable<Session["uploading"]>): Promise<void> {
    session.uploading = uploading;
    const { role } = this.ownership;
    const isNamed = role?.kind === "owner" && role.owner.timeline === uploading.timeline;
    if (!isNamed) await this.ownership.check();
  }

  /**
   * Finds where a new leader continues the archive. If it can't continue, it begins a new window.
   * @returns undefined if that must wait for another member
   */
  async #takeOver(session: Session): Promise<{ head: Head; isNew: boolean } | undefined> {
    const { source, logger, peers } = this.#options;
    await source.catchUp(session.controller.signal);
    let told = this.#ownedTimeline();
    let located = await this.#locate(session, told);
    if (located.kind !== "found" || this.#gapReason !== undefined) {
      // A member that still uploads may be about to complete the first base of a new window.
      const others = (await unlessAborted(this.#askPeers(), session.controller.signal)) ?? [];
      if (others.some(({ isActive }) => isActive)) return undefined;
      await this.ownership.check();
      if (this.#isFencedOut()) return undefined;
      const ofPeer = others.find(({ id, timeline }) => timeline && peers.isConnected(id));
      told = this.#ownedTimeline() ?? ofPeer?.timeline;
      located = await this.#locate(session, told);
    }
    if (located.kind === "found" && this.#gapReason === undefined) {
      const { window, index } = located.head;
      logger.info("continuing the backup", { timeline: timelineOf(window), index });
      return { head: located.head, isNew: false };
    }
    // Leadership is confirmed again before a new window begins. To a leader that was deposed
    // meanwhile, its successor's uploads look like another history.
    await source.catchUp(session.controller.signal);
    if (this.#uploaderTerm() !== session.term) session.controller.abort();
    session.controller.signal.throwIfAborted();
    return { head: await this.#beginWindow(session, located, told), isNew: true };
  }

  #ownedTimeline(): string | undefined {
    const { role } = this.ownership;
    return (role?.kind === "owner" && role.owner.timeline) || undefined;
  }

  /**
   * Uploads the first base of a new window. After a gap, the window continues the old timeline only
   * if that is known to be this cluster's. Otherwise a new timeline begins.
   * @param told as in `LocateOptions`
   */
  async #beginWindow(session: Session, located: Located, told: string | undefined): Promise<Head> {
    const { clock, logger } = this.#options;
    const context = this.#contextOf(session);
    const old = located.kind === "found" ? timelineOf(located.head.window) : undefined;
    const previous = located.kind === "gap" ? located.timeline : old;
    let timeline = previous === (told ?? this.#knownTimeline()) ? previous : undefined;
    // Retention may begin now, because on a full target the base needs the space that it frees.
    session.timeline = timeline;
    if (timeline === undefined) this.status.retained(undefined);
    timeline ??= this.#begun ??= newTimeline(clock.wallMs());
    await this.#writeTo(session, { timeline, isNew: session.timeline === undefined });
    const windowFor = async (index: number): Promise<string> => {
      const window = windowName(timeline, index);
      await context.archive.writeMarker(window, index);
      return window;
    };
    const { window, manifest } = await uploadBase({ ...context, windowFor }).catch((error) => {
      session.logDueMs = clock.nowMs() + backupLimits.baseRetryMs;
      if (session === this.#session) this.#abandonedBeforeMs = clock.wallMs() + 1;
      throw error;
    });
    const reason = this.#gapReason ?? (located.kind === "gap" ? located.reason : undefined);
    const fields = { timeline, "first-revision": manifest.mark.revision };
    if (reason === undefined) logger.info("began a backup timeline", fields);
    else this.status.gap({ ...fields, "previous-timeline": previous, reason });
    this.#gapReason = undefined;
    this.#begun = undefined;
    return headOfBase(window, manifest);
  }

  async #locate(session: Session, told?: string): Promise<Located> {
    await this.#state.loaded;
    const { archive } = this.#options;
    if (this.#state.url === archive.url) archive.expectArchive();
    const known = this.#head && timelineOf(this.#head.window);
    const trustsKnown = session.term === undefined;
    const proven = [this.#state.end, this.#options.source.restoredEnd?.()];
    const knowledge = { known, told, trustsKnown, proven, foreign: this.#foreign };
    const { signal } = session.controller;
    const catchUp = async () => (trustsKnown ? undefined : this.#options.source.catchUp(signal));
    return locate({ ...this.#contextOf(session), ...knowledge, catchUp });
  }

  #progressed({ head, isRestorable, interruption }: WindowWriter): void {
    this.#reached(head);
    if (isRestorable && interruption === undefined) this.status.archived(head.mark.revision);
  }

  #reached(head: Head): void {
    // Retention runs at once after a new base, which may make older ones removable. It also counts
    // the kept bases, from which `BackupStatus` chooses the remedy to suggest for a full target.
    if (head.base.mark.index !== this.#head?.base.mark.index) this.#session.retentionDueMs = 0;
    this.#head = head;
    this.#inheritedIndex ??= this.#options.source.applied()?.index;
    this.#state.reached(head, this.#options.archive.url);
    this.#marks.dropUpTo(head.index);
    this.status.baseTimeMs = head.base.mark.timeMs;
  }

  #contextOf({ controller: { signal } }: Session): WindowWriterOptions {
    const archive = this.#options.archive.withSignal(signal);
    const observedAgeMs = (base: number) => this.#state.observedAgeMs(base);
    const ages = { observedAgeMs, observedAges: () => this.#state.ages };
    return { ...this.#options, ...ages, archive, signal, marks: this.#marks, status: this.status };
  }
}

function newSession(term: Term | undefined): Session {
  const controller = new AbortController();
  return { term, controller, logDueMs: 0, maintenanceDueMs: 0, retentionDueMs: 0 };
}

/** Resolves to undefined as soon as `signal` is aborted. */
function unlessAborted<Result>(work: Promise<Result>, signal: AbortSignal) {
  const { promise: aborted, resolve } = Promise.withResolvers<undefined>();
  const onAbort = () => resolve(undefined);
  if (signal.aborted) onAbort();
  signal.addEventListener("abort", onAbort);
  return Promise.race([work, aborted]).finally(() => signal.removeEventListener("abort", onAbort));
}
