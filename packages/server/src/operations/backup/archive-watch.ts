import { isDeepStrictEqual } from "node:util";
import { type Archive, BackupError, findNewest, holdsCluster, type Newest } from "@kvorum/backup";
import { goDuration, messageOf, pause, rethrowInvariant, shellWord } from "@kvorum/base";
import type { BackupWatch, FoundingPlace } from "../../boot/join/backup-watch.ts";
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

const TO_BEGIN_EMPTY = "to begin with an empty store, give another --backup-url";

/**
 * Looks at the backup of an empty member, and restores it with --restore-from-backup.
 *
 * ```
 *  look --> look --> ... the same end for a while --> stage --> look: still the same --> staged
 * ```
 */
export class ArchiveWatch implements BackupWatch {
  readonly #archives: Archives;
  readonly #options: MemberOptions;
  readonly #place: FoundingPlace;
  readonly #stopping = new AbortController();
  #job: Promise<void> | undefined;
  #found: Found | undefined;
  #lookedMs = Number.NEGATIVE_INFINITY;
  #lookIntervalMs: number = limits.lookIntervalMsMin;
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

  async look(): Promise<void> {
    const { clock } = this.#options;
    if (this.#job !== undefined || clock.nowMs() < this.#lookedMs + this.#lookIntervalMs) return;
    this.#lookIntervalMs = Math.min(1.05 * this.#lookIntervalMs, limits.lookIntervalMsMax);
    await Promise.race([this.#begin(() => this.#look()), pause(clock, joinTiming.retryMs)]);
  }

  stage(): number | undefined {
    const plan = this.#plan;
    if (this.#found?.kind !== "restorable" || plan === undefined) return undefined;
    if (plan.revision !== undefined) return this.#isFresh() ? plan.revision : undefined;
    if (this.#job === undefined && this.#lookedMs >= plan.dueMs)
      this.#begin(() => this.#stage(plan));
    return undefined;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#job;
  }

  #isFresh(): boolean {
    return this.#options.clock.nowMs() < this.#lookedMs + limits.freshMs;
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

  async #look(): Promise<void> {
    const archive = this.#archives.looked.withSignal(this.#stopping.signal);
    const found = await this.#read(archive).catch(
      (error: unknown): Found => ({ kind: "obstacle", reason: this.#explain(error) }),
    );
    this.#found = found;
    this.#lookedMs = this.#options.clock.nowMs();
    if (found.kind !== "restorable" || isDeepStrictEqual(found.newest, this.#plan?.newest)) return;
    const hasGrown = this.#plan !== undefined;
    const stillMs = hasGrown ? limits.stillAfterGrowthMs : limits.stillMs;
    const status = hasGrown
      ? `the backup at ${archive.url} is growing, so a cluster still runs. Correct --join to reach ` +
        `that cluster, or stop it; or, to restore a copy all the same, ${this.#command()}`
      : `the backup at ${archive.url} is to be restored, unless it grows in ${goDuration(stillMs)}`;
    this.#plan = { newest: found.newest, dueMs: this.#lookedMs + stillMs, failures: 0, status };
  }

  async #read(archive: Archive): Promise<Found> {
    if (!(await holdsCluster(archive))) return { kind: "nothing" };
    if (this.#options.restoresFromBackup)
      return { kind: "restorable", newest: await findNewest(archive) };
    const reason =
      `${archive.url} holds the backup of a cluster. If the members' volumes are not mounted, ` +
      `mount them; if their data are lost, add --restore-from-backup; or, ${TO_BEGIN_EMPTY}`;
    return { kind: "obstacle", reason };
  }

  async #stage(plan: Plan): Promise<void> {
    const { clock, logger } = this.#options;
    const { restored: archive } = this.#archives;
    const { timeline, revision } = plan.newest;
    plan.status = `it is restoring revision ${revision} from the backup at ${archive.url}`;
    logger.warn("restoring from the backup", { url: archive.url, timeline, revision });
    try {
      const staging = { ...this.#options, ...this.#place, archive, signal: this.#stopping.signal };
      const staged = await stageRestore(staging, plan.newest);
      // The plan is replaced if the archive has grown meanwhile.
      await this.#look();
      plan.revision = staged;
    } catch (error) {
      plan.status = this.#explain(error);
      const delayMs = Math.min(limits.retryMsMin * 2 ** plan.failures++, limits.retryMsMax);
      plan.dueMs = clock.nowMs() + delayMs;
    }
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
    const { dataDir, cluster } = this.#place;
    const { name, peerUrls } = cluster.members[0]!;
    const url = shellWord(this.#archives.looked.url);
    const flags = {
      "data-dir": dataDir.path,
      ...(isWalApart(dataDir) && { "wal-dir": dataDir.walDirectory }),
      name,
      "initial-cluster": peerUrls.map((peerUrl) => `${name}=${peerUrl}`).join(),
      "initial-advertise-peer-urls": peerUrls.join(),
    };
    const words = Object.entries(flags).map(([flag, value]) => `--${flag} ${shellWord(value)}`);
    return (
      `see "kvorumutl backup list ${url}". Then stop this member, empty its data directory, run ` +
      `"kvorumutl backup restore ${url} --timeline TIMELINE ${words.join(" ")}", and start it. ` +
      "Both commands need this member's backup key and S3 flags, if it has any"
    );
  }
}

interface Plan {
  readonly newest: Newest;
  /** It is staged after a look at this time or later. */
  dueMs: number;
  failures: number;
  /** What the member waits for. */
  status: string;
  /** Set once it is staged. */
  revision?: number;
}
