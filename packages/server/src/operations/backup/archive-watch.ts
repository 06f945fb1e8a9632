import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import {
  type Archive,
  BackupError,
  backupLimits,
  endOfOpening,
  findNewest,
  holdsCluster,
  type Newest,
  type Owner,
  ownerText,
  readOwner,
  readTips,
  type TakeOver,
  takeOver,
} from "@kvorum/backup";
import { goDuration, hexId, messageOf, pause, rethrowInvariant, shellWord } from "@kvorum/base";
import type { BackupWatch, FoundingPlace, Sight, Staged } from "../../boot/join/backup-watch.ts";
import type { MemberOptions } from "../../boot/member-options.ts";
import { isWalApart } from "../../data-dir/data-dir-paths.ts";
import { joinTiming } from "../../replication/membership/join/waiting.ts";
import { archiveWatchLimits as limits } from "./limits.ts";
import { stageRestore } from "./stage-restore.ts";

export interface Archives {
  /** It fails at once, so that the member can say why it waits. */
  readonly looked: Archive;
  /** It retries, so that a short outage does not end a long restore. */
  readonly restored: Archive;
}

/** The result of a look at the target. */
type Found =
  | { readonly kind: "nothing" }
  | { readonly kind: "obstacle"; readonly reason: string }
  | { readonly kind: "restorable"; readonly newest: Newest };

interface Plan {
  readonly newest: Newest;
  /** It is staged after a look at this time or later. */
  dueMs: number;
  failures: number;
  /** What the member waits for. */
  status: string;
  /** Set once it is staged. */
  staged?: TakeOver;
}

const TO_BEGIN_EMPTY = "to begin with an empty store, give another --backup-url";

/**
 * Looks at the backup of an empty member, and restores it with --restore-from-backup.
 *
 * ```
 *  look --> the sign stands still, or is a release --> stage --> look --> take over
 *    \--> the sign is renewed --> only a release will do --^
 * ```
 */
export class ArchiveWatch implements BackupWatch {
  readonly #archives: Archives;
  readonly #options: MemberOptions;
  readonly #place: FoundingPlace;
  readonly #stopping = new AbortController();
  #job: Promise<void> | undefined;
  #found: Found | undefined;
  #view = "";
  #polledMs = Number.NEGATIVE_INFINITY;
  #checkIntervalMs: number = limits.checkIntervalMsMin;
  /** The number of the owner record at the last look that has read it; 0 if there was none. */
  #signNumber: number | undefined;
  /** Set once the sign was renewed. It names the owner, and stays the same, as the log repeats it. */
  #ownerLives: string | undefined;
  /** The archive's end at the last look that has found one, and what is done about it. */
  #plan: Plan | undefined;

  constructor(archives: Archives, options: MemberOptions, place: FoundingPlace) {
    this.#archives = archives;
    this.#options = options;
    this.#place = place;
  }

  get objection(): string | undefined {
    const { url } = this.#archives.looked;
    const found = this.#found;
    if (found?.kind === "obstacle") return found.reason;
    if (found?.kind === "restorable") return this.#plan!.status;
    return found && this.#isFresh() ? undefined : `it is looking for a backup at ${url}`;
  }

  get sight(): Sight {
    return { hasLooked: this.#found !== undefined, view: this.#view };
  }

  async poll(): Promise<void> {
    const { clock } = this.#options;
    const { dueMs = 0 } = this.#plan ?? {};
    const nextMs = this.#polledMs + this.#checkIntervalMs;
    const atMs = dueMs > this.#polledMs ? Math.min(dueMs, nextMs) : nextMs;
    if (this.#job !== undefined || clock.nowMs() < atMs) return;
    this.#checkIntervalMs = Math.min(1.05 * this.#checkIntervalMs, limits.checkIntervalMsMax);
    await Promise.race([this.#begin(() => this.#poll()), pause(clock, joinTiming.retryMs)]);
  }

  async restore(): Promise<Staged | undefined> {
    const plan = this.#plan;
    if (this.#found?.kind !== "restorable" || plan === undefined) return undefined;
    if (this.#job !== undefined || this.#polledMs < plan.dueMs) return undefined;
    if (plan.staged !== undefined) return this.#takeOver(plan, plan.staged);
    this.#begin(() => this.#stage(plan));
    return undefined;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#job;
  }

  #isFresh(): boolean {
    return this.#options.clock.nowMs() < this.#polledMs + limits.freshMs;
  }

  /** A job throws only for a broken invariant. */
  #begin(job: () => Promise<void>): Promise<void> {
    this.#job = job()
      .catch(this.#options.onFault)
      .finally(() => {
        this.#job = undefined;
      });
    return this.#job;
  }

  async #poll(): Promise<void> {
    const archive = this.#archives.looked.withSignal(this.#stopping.signal);
    const found = await this.#read(archive).catch((error: unknown): Found => {
      if (!(error instanceof BackupError)) this.#view = "";
      this.#watchAnew();
      return { kind: "obstacle", reason: this.#explain(error) };
    });
    this.#found = found;
    this.#polledMs = this.#options.clock.nowMs();
    if (found.kind === "restorable" && !isSame(found.newest, this.#plan?.newest))
      this.#plan = this.#planFor(found.newest);
  }

  /** An owner can't sign while the target is down, so the time before an outage doesn't count. */
  #watchAnew(): void {
    const plan = this.#plan;
    if (!plan?.newest.owner || this.#isFree(plan.newest.owner)) return;
    const dueMs = this.#options.clock.nowMs() + this.#checkIntervalMs + backupLimits.signStillMs;
    plan.dueMs = Math.max(plan.dueMs, dueMs);
  }

  async #read(archive: Archive): Promise<Found> {
    const { clock, restoresFromBackup } = this.#options;
    const startMs = clock.nowMs();
    const owner = await readOwner(archive);
    if (clock.nowMs() - startMs > backupLimits.signReadMsMax) this.#watchAnew();
    const number = owner?.number ?? 0;
    if (owner && number !== (this.#signNumber ?? number) && !this.#isFree(owner))
      this.#ownerLives ??= this.#explainOwner(owner);
    this.#signNumber = number;
    this.#view = viewOf(await readTips(archive), number);
    if (restoresFromBackup && this.#ownerLives && !(owner && this.#isFree(owner)))
      return { kind: "obstacle", reason: this.#ownerLives };
    if (!(await holdsCluster(archive))) return { kind: "nothing" };
    if (restoresFromBackup) return { kind: "restorable", newest: await findNewest(archive, owner) };
    const reason =
      `${archive.url} holds the backup of a cluster. If the members' volumes are not mounted, ` +
      `mount them; if their data are lost, add --restore-from-backup; or, ${TO_BEGIN_EMPTY}`;
    return { kind: "obstacle", reason };
  }

  /** This member's own record is that of an attempt whose response was lost. */
  #isFree({ isReleased, cluster }: Owner): boolean {
    return isReleased || cluster.id === hexId(this.#place.cluster.id);
  }

  #planFor(newest: Newest): Plan {
    const { owner } = newest;
    const backup = `the backup at ${this.#archives.looked.url}`;
    const hasGrown = this.#plan !== undefined && this.#plan.newest.owner?.number === owner?.number;
    let stillMs: number = hasGrown ? limits.stillAfterGrowthMs : limits.stillMs;
    let status = hasGrown
      ? `${backup} is growing, so a cluster still runs. Correct --join to reach that cluster, or ` +
        `stop it; or, to restore a copy all the same, ${this.#command()}`
      : `${backup} is to be restored, unless it grows in ${goDuration(stillMs)}`;
    if (owner !== undefined) {
      // A released archive grows only when another restore is just taking it over.
      stillMs = this.#isFree(owner) && !hasGrown ? 0 : backupLimits.signStillMs;
      const sign = `its owner, ${ownerText(owner)}, gives a sign of life in ${goDuration(stillMs)}`;
      if (stillMs === 0) status = `${backup} is to be restored, unless another member has data`;
      else if (!hasGrown) status = `${backup} is to be restored, unless ${sign}`;
    }
    return { newest, dueMs: this.#polledMs + stillMs, failures: 0, status };
  }

  async #stage(plan: Plan): Promise<void> {
    const { logger } = this.#options;
    const { restored: archive } = this.#archives;
    const { timeline, revision } = plan.newest;
    plan.status = `it is restoring revision ${revision} from the backup at ${archive.url}`;
    logger.warn("restoring from the backup", { url: archive.url, timeline, revision });
    try {
      const staging = { ...this.#options, ...this.#place, archive, signal: this.#stopping.signal };
      const staged = await stageRestore(staging, plan.newest);
      // The plan is replaced if the archive has grown meanwhile.
      await this.#poll();
      plan.staged = staged;
    } catch (error) {
      this.#failed(plan, error);
    }
  }

  async #takeOver(plan: Plan, staged: TakeOver): Promise<Staged | undefined> {
    const { signal = this.#stopping.signal } = this.#options;
    try {
      if (await takeOver(this.#archives.looked.withSignal(signal), staged))
        return { revision: staged.restore.revision, index: endOfOpening(staged).index };
      this.#found = { kind: "obstacle", reason: "the backup has changed during the restore" };
    } catch (error) {
      this.#failed(plan, error);
    }
    return undefined;
  }

  #failed(plan: Plan, error: unknown): void {
    plan.status = this.#explain(error);
    const delayMs = Math.min(limits.retryMsMin * 2 ** plan.failures++, limits.retryMsMax);
    plan.dueMs = this.#options.clock.nowMs() + delayMs;
  }

  #explainOwner(owner: Owner): string {
    const { url } = this.#archives.looked;
    return (
      `the backup at ${url} belongs to ${ownerText(owner)}, which runs. This member goes on if ` +
      "that cluster releases it. To join that cluster, correct --join; if it is gone for good, " +
      `restart this member. For a drill, run "kvorumutl backup restore ${shellWord(url)} ` +
      `${this.#restoreFlags()}", and start this member without --backup-url`
    );
  }

  #explain(error: unknown): string {
    rethrowInvariant(error);
    const backup = `the backup at ${this.#archives.looked.url}`;
    if (error instanceof BackupError)
      return `${backup} is not restored: ${error.message}. To decide, ${this.#command()}`;
    const problem = `${backup} may hold a cluster, but can't be used: ${messageOf(error)}`;
    return `${problem}. Correct that; or, ${TO_BEGIN_EMPTY}`;
  }

  /** The restore by hand of this member alone, which the others then join. */
  #command(): string {
    const url = shellWord(this.#archives.looked.url);
    return (
      `see "kvorumutl backup list ${url}". Then stop this member, empty its data directory, run ` +
      `"kvorumutl backup restore ${url} --timeline TIMELINE ${this.#restoreFlags()}", and start ` +
      "it. Both commands need this member's backup key and S3 flags, if it has any"
    );
  }

  #restoreFlags(): string {
    const { dataDir, cluster } = this.#place;
    const { name, peerUrls } = cluster.members[0]!;
    const flags = {
      "data-dir": dataDir.path,
      ...(isWalApart(dataDir) && { "wal-dir": dataDir.walDirectory }),
      name,
      "initial-cluster": peerUrls.map((peerUrl) => `${name}=${peerUrl}`).join(),
      "initial-advertise-peer-urls": peerUrls.join(),
    };
    return Object.entries(flags)
      .map(([flag, value]) => `--${flag} ${shellWord(value)}`)
      .join(" ");
  }
}

function isSame(newest: Newest, other: Newest | undefined): boolean {
  return isDeepStrictEqual(newest.end, other?.end) && newest.owner?.number === other?.owner?.number;
}

/** As `Sight.view`. */
function viewOf(tips: Readonly<Record<string, string>>, ownerNumber: number): string {
  const names = Object.values(tips).sort();
  if (names.length === 0) return "";
  const hash = createHash("sha256").update(names.join()).digest("hex").slice(0, 8);
  return `${names.at(-1)} (owner record ${ownerNumber}, hash ${hash})`;
}
