import type { Clock } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { asBackupError, BackupError } from "../backup-error.ts";
import { ownerName } from "../format/names.ts";
import type { ClusterIdentity, OwnerRecord, RecordedRestore } from "../format/owner-record.ts";
import { backupLimits } from "../limits.ts";
import { timeText } from "../read/resolve-time.ts";
import type { BackupLogger, BackupSource } from "../write/source.ts";
import { askPeers, type BackupPeers, type ClaimRule } from "../write/stand-in.ts";
import type { StateFile } from "../write/state-file.ts";
import type { BackupStatus } from "../write/status.ts";
import {
  becomeOwner,
  CLAIM_COMMAND,
  listOwnerRecords,
  type Owner,
  ownerText,
  readOwner,
  readTips,
  writeOwner,
} from "./owner.ts";

/** What the owner record says about this member's cluster. */
export type Role =
  /** The archive has no record. */
  | { readonly kind: "unowned" }
  | { readonly kind: "owner"; readonly owner: Owner }
  /** Another cluster is the owner. "fenced" says that a restore at a start has replaced this one. */
  | { readonly kind: "guest" | "fenced"; readonly owner?: Owner; readonly problem: string };

/** What a claim has replaced: the cluster's role, and the record if there was a readable one. */
export interface Claimed {
  readonly role: Role["kind"] | undefined;
  readonly former: Owner | undefined;
}

export interface OwnershipOptions {
  /** Its calls are aborted when the member stops. */
  readonly archive: Archive;
  readonly source: BackupSource;
  readonly peers: BackupPeers;
  readonly state: StateFile;
  readonly status: BackupStatus;
  readonly clock: Clock;
  readonly logger: BackupLogger;
  /** The timeline that this member uploads to; undefined if another member uploads. */
  uploadsTo(): { readonly timeline: string; readonly isNew: boolean } | undefined;
  /** Is called after each check, also after one that has failed. */
  onChecked(): void;
}

/**
 * Checks the owner record for a member, and writes the signs of life while its cluster is the
 * owner. The member that uploads signs regularly, and any other if the record has stood still since
 * its last check. So the cluster signs as long as one member with data can reach the target,
 * whether or not it has a leader.
 */
export class Ownership {
  /** As of the last check that has succeeded; undefined before the first. */
  role: Role | undefined;
  readonly #options: OwnershipOptions;
  /** Checks, claims and the release run one at a time. It never rejects. */
  #queue: Promise<unknown> = Promise.resolve();
  #queued = 0;
  #checkDueMs = 0;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #signedMs = Number.NEGATIVE_INFINITY;
  /** The newest record's number, since when it is known, and since when no check has failed. */
  #seen: { readonly number: number; readonly sinceMs: number; stillSinceMs?: number } | undefined;

  constructor(options: OwnershipOptions) {
    this.#options = options;
  }

  /** Whether the last check has succeeded, and is not overdue. */
  get isCurrent(): boolean {
    return this.#options.clock.nowMs() - this.#checkedMs < backupLimits.ownerCheckAgeMsMax;
  }

  get claimRule(): ClaimRule {
    const identity = this.#options.source.identity();
    return (identity && this.#options.state.claimRuleOf(identity)) ?? "whenStill";
  }

  /** Begins a check if one is due. */
  tick(): void {
    if (this.#queued > 0 || this.#options.clock.nowMs() < this.#checkDueMs) return;
    // `#check` has reported the error.
    this.check().catch(() => {});
  }

  /**
   * Reads the record, and writes the next one if that is due.
   * @throws the error of the read; that of a write is only reported
   */
  check(): Promise<void> {
    return this.#inTurn(() => this.#check());
  }

  /** Checks, unless a check is recent enough. One that is in flight counts if it succeeds. */
  async checked(ageMsMax: number = backupLimits.ownerCheckAgeMsMax): Promise<void> {
    const isRecent = () => this.#options.clock.nowMs() - this.#checkedMs < ageMsMax;
    if (!isRecent()) await this.#inTurn(async () => isRecent() || this.#check());
  }

  /**
   * Makes this cluster the owner, and declares all other timelines outdated as far as they go now.
   * @param timeline this cluster's, if the member knows it
   */
  claim(timeline: string | undefined): Promise<Claimed> {
    return this.#inTurn(async () => {
      const { archive } = this.#options;
      for (let attempt = 0; attempt < backupLimits.readAttemptsMax; attempt++) {
        const settled = await readTips(archive);
        const role = this.#roleOf(await this.#read());
        const former = role?.kind === "unowned" ? undefined : role?.owner;
        const number = former?.number ?? (await listOwnerRecords(archive)).at(-1) ?? 0;
        // A guest's follower may take the timeline that a restore has continued for its own.
        const other = timeline === former?.timeline ? undefined : timeline;
        const own = role?.kind === "owner" ? role.owner.timeline : (other ?? null);
        if (await this.#become({ ...former, number, timeline: own, settled }))
          return { role: role?.kind, former };
      }
      throw new BackupError("FOREIGN", `the owner record of ${archive.url} keeps changing`);
    });
  }

  /** Says that the archive has all entries, and that none will follow. Call it last. */
  release(): Promise<void> {
    return this.#inTurn(async () => {
      await this.#check();
      if (this.role?.kind !== "owner") return;
      const released = this.#next({ ...this.role.owner, isReleased: true });
      if (!(await writeOwner(this.#options.archive, released))) return;
      this.#options.logger.info("released the backup archive for a successor");
    });
  }

  async settled(): Promise<void> {
    await this.#queue;
  }

  #inTurn<Result>(job: () => Promise<Result>): Promise<Result> {
    this.#queued++;
    const result = this.#queue.then(job).finally(() => this.#queued--);
    // The caller gets the error.
    this.#queue = result.catch(() => {});
    return result;
  }

  async #check(): Promise<void> {
    const { clock, source, status, uploadsTo, onChecked } = this.#options;
    if (source.identity() === undefined) return;
    const startMs = clock.nowMs();
    let hasRead = false;
    try {
      const role = this.#roleOf(await this.#read());
      if (role === undefined) return;
      hasRead = true;
      this.#note(role, startMs);
      onChecked();
      await this.#act(role);
      status.succeeded("owner");
      const { signIntervalMs, ownerCheckIntervalMs, shipIntervalMs } = backupLimits;
      const intervalMs = uploadsTo() ? signIntervalMs : ownerCheckIntervalMs;
      this.#checkDueMs = this.#mayClaim() ? 0 : startMs + intervalMs - shipIntervalMs / 2;
    } catch (error) {
      this.#checkDueMs = 0;
      if (this.#options.archive.isAborted) throw error;
      status.failed("owner", error, 0);
      if (hasRead) return;
      this.#checkedMs = Number.NEGATIVE_INFINITY;
      delete this.#seen?.stillSinceMs;
      onChecked();
      throw error;
    }
  }

  async #read(): Promise<Owner | BackupError | undefined> {
    const { archive, state } = this.#options;
    await state.loaded;
    if (state.url === archive.url) archive.expectArchive();
    return readOwner(archive).catch(asBackupError);
  }

  /** @returns undefined if this member can't tell yet, as before its cluster's jump */
  #roleOf(owner: Owner | BackupError | undefined): Role | undefined {
    const { source, archive } = this.#options;
    const own = source.identity();
    if (own === undefined) return undefined;
    if (owner === undefined) return { kind: "unowned" };
    const claim = `run "${CLAIM_COMMAND}"`;
    if (owner instanceof BackupError) {
      const problem = `the owner of the backup at ${archive.url} is unknown: ${owner.message}`;
      return { kind: "guest", problem: `${problem}. To make this cluster the owner, ${claim}` };
    }
    const { id, jump, history } = owner.cluster;
    // Only a restore at a start has a record before its jump, and its id is random.
    if (id === own.id && jump === null) return { kind: "owner", owner };
    if (own.jump === null) return undefined;
    if (id === own.id && jump === own.jump && !source.contradicts(history))
      return { kind: "owner", owner };
    const restore = owner.restores.find((each) => this.#isFencedBy(each, own));
    const owned = `the backup at ${archive.url} belongs to ${ownerText(owner)}`;
    const problem = restore
      ? `a restore has replaced this cluster at ${timeText(restore.timeMs)}, and ${owned}. To get ` +
        "the newer state, stop this cluster's members, and empty their data directories. To keep " +
        `this older state instead, ${claim}`
      : `${owned}. To make this cluster the owner, ${claim}; or give it another --backup-url`;
    return { kind: restore ? "fenced" : "guest", owner, problem };
  }

  #isFencedBy({ fenced, timeline }: RecordedRestore, own: ClusterIdentity): boolean {
    const { source, state } = this.#options;
    if (fenced === undefined) return false;
    if (fenced.id === undefined)
      return fenced.jump === own.jump && timeline === state.end?.timeline;
    if (fenced.id !== own.id) return false;
    return fenced.jump === null || (fenced.jump === own.jump && !source.contradicts(fenced.birth!));
  }

  #note(role: Role, startMs: number): void {
    const { clock, logger, state, source } = this.#options;
    const number = role.kind === "unowned" ? 0 : (role.owner?.number ?? 0);
    const last = this.#seen;
    const hasMoved = last !== undefined && last.number !== number;
    // A member signs at its first check, in case it never lives until the second.
    if (last?.number !== number) this.#seen = { number, sinceMs: hasMoved ? startMs : -Infinity };
    if (clock.nowMs() - startMs > backupLimits.signReadMsMax) delete this.#seen!.stillSinceMs;
    this.#seen!.stillSinceMs ??= clock.nowMs();
    this.#checkedMs = startMs;
    const own = source.identity()!;
    if (role.kind === "owner" || role.kind === "fenced") state.limitClaim(own, "never");
    else if (role.kind === "guest" && hasMoved) state.limitClaim(own, "whenReleased");
    if (role.kind !== this.role?.kind && "problem" in role)
      logger.warn("this cluster does not own its backup archive", { reason: role.problem });
    this.role = role;
  }

  async #act(role: Role): Promise<void> {
    const { archive, clock, uploadsTo } = this.#options;
    const uploading = uploadsTo();
    if (role.kind === "owner") {
      const { timeline, isReleased } = role.owner;
      const stillMs = clock.nowMs() - (uploading ? this.#signedMs : this.#seen!.sinceMs);
      const isDue = stillMs >= backupLimits.signIntervalMs - backupLimits.shipIntervalMs;
      const next = uploading?.timeline ?? timeline;
      if (isDue || isReleased || next !== timeline) await this.#sign(role.owner, next);
    } else if (uploading === undefined) return;
    else if (role.kind === "unowned") {
      // A new timeline beside older ones may be a drill's, so a restore must still wait.
      const settled = uploading.isNew ? {} : await readTips(archive);
      await this.#become({ number: 0, timeline: uploading.timeline, settled });
    } else if (role.owner && this.#mayClaim()) await this.#claimIfFree(role.owner);
  }

  async #sign(owner: Owner, timeline: string | null): Promise<void> {
    const { archive, clock } = this.#options;
    const startMs = clock.nowMs();
    const left = owner.timeline === timeline ? null : owner.timeline;
    const tip = left === null ? undefined : (await readTips(archive))[left];
    const settled = tip === undefined ? owner.settled : { ...owner.settled, [left!]: tip };
    // The removal comes first, so that a full target has space for the record.
    const outdated = owner.outdated.slice(0, backupLimits.requestsInFlight);
    const removals = await Promise.allSettled(outdated.map((n) => archive.remove(ownerName(n))));
    const next = this.#next({ ...owner, timeline, settled, isReleased: false });
    if (await writeOwner(archive, next)) {
      this.#signedMs = startMs;
      this.#seen = { number: next.number, sinceMs: startMs };
      this.role = { kind: "owner", owner: next };
    }
    for (const removal of removals) if (removal.status === "rejected") throw removal.reason;
  }

  #mayClaim(): boolean {
    if (this.role?.kind !== "guest" || !this.#options.source.beganWithData()) return false;
    const { claimRule } = this;
    return claimRule === "whenStill" || (claimRule !== "never" && !!this.role.owner?.isReleased);
  }

  async #claimIfFree(owner: Owner): Promise<void> {
    const { archive, clock, peers, source, state, uploadsTo } = this.#options;
    const isStill = () => clock.nowMs() - this.#seen!.stillSinceMs! >= backupLimits.signStillMs;
    // An owner that was seen alive gets the time to come back, or to be followed by its successor.
    const isFree = () => isStill() || (owner.isReleased && this.claimRule === "whenStill");
    if (!isFree()) return;
    for (const { claimRule } of await askPeers(peers, archive.url))
      if (claimRule !== undefined) state.limitClaim(source.identity()!, claimRule);
    if (!this.#mayClaim() || !isFree()) return;
    // Beside an owner that was alive, only a person knows whose data a restore should take.
    const settled = this.claimRule === "whenStill" ? await readTips(archive) : owner.settled;
    await this.#become({ ...owner, timeline: uploadsTo()?.timeline ?? null, settled });
  }

  /** Follows a record, of whichever cluster, by one of this cluster. */
  async #become(
    from: Pick<Owner, "number" | "timeline" | "settled"> & Partial<OwnerRecord>,
  ): Promise<boolean> {
    const { archive, source, clock, logger, onChecked } = this.#options;
    const cluster = source.identity()!;
    const restores = (from.restores ?? []).map((restore) =>
      this.#isFencedBy(restore, cluster) ? { ...restore, fenced: undefined } : restore,
    );
    const owner = this.#next({ ...from, cluster, restores, isReleased: false, ages: [] });
    if (!(await becomeOwner(archive, owner))) return false;
    logger.info("this cluster now owns its backup archive", { url: archive.url });
    this.#signedMs = clock.nowMs();
    this.#note({ kind: "owner", owner }, clock.nowMs());
    onChecked();
    return true;
  }

  /** The record that this member would write after that one. */
  #next(last: Omit<Owner, "signer" | "timeMs" | "outdated">): Owner {
    const { source, clock, state } = this.#options;
    const own = source.identity()!;
    // A member that lags behind must not make the record say less.
    const cluster = own.index >= last.cluster.index ? own : last.cluster;
    const ages = state.end?.timeline === last.timeline ? state.ages : last.ages;
    const signed = { signer: source.signer, timeMs: Math.round(clock.wallMs()) };
    return { ...last, ...signed, number: last.number + 1, outdated: [], cluster, ages };
  }
}
