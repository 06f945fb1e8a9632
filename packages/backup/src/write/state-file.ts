import { createHash } from "node:crypto";
import {
  type Clock,
  type FileSystem,
  type LogIndex,
  messageOf,
  rethrowInvariant,
  utf8,
} from "@kvorum/base";
import type { BaseAge } from "../format/headers.ts";
import { timelineOf } from "../format/names.ts";
import type { ClusterIdentity } from "../format/owner-record.ts";
import { backupLimits } from "../limits.ts";
import type { Head, ProvenEnd } from "./locate.ts";
import type { BackupLogger } from "./source.ts";
import type { ClaimRule } from "./stand-in.ts";

export interface StateFileOptions {
  /** Where the state is saved. If undefined, it lasts only as long as the process. */
  readonly stateFile?:
    | {
        readonly fs: FileSystem;
        readonly path: string;
        /**
         * Discards an existing file. Set it for a new WAL, since the file may be of another
         * history.
         */
        readonly isStale: boolean;
      }
    | undefined;
  readonly clock: Clock;
  readonly logger: BackupLogger;
  readonly retentionMs: number;
}

interface State {
  /** The target at which this member, or another one, has seen the archive. */
  url?: string;
  end: ProvenEnd | undefined;
  /** How long the member has run, over all its starts, by the monotonic clock. */
  uptimeMs: number;
  /**
   * The member's uptime when each base was first seen, in ascending order. It is negative if other
   * members saw the base before this one first started.
   */
  bases: (readonly [index: LogIndex, uptimeMs: number])[];
  /** The cluster is named, since a forced start or a salvage begins another in this directory. */
  claim?: { readonly cluster: string; readonly rule: ClaimRule };
  fence?: { readonly url: string; readonly cluster: string; readonly reason: string } | undefined;
}

/**
 * Keeps what a member knows of the archive across restarts: where it is, the proof of which
 * timeline is its own, what it has seen of the owner, and the ages of the bases. Ages are measured
 * in uptime, which nobody can set wrongly.
 *
 * The file has a line with a checksum, and a line of JSON. It changes with each segment, so it is
 * overwritten in place and never synced. With an old or lost state, retention keeps more, and the
 * member learns of the owner from the archive and from the other members.
 */
export class StateFile {
  readonly #options: StateFileOptions;
  readonly #state: State = { end: undefined, uptimeMs: 0, bases: [] };
  /**
   * Resolves once the file is read, and never rejects. Await it before using `end` or `reached`.
   */
  readonly loaded: Promise<void>;
  #lastTickMs: number;
  #saveDueMs = 0;
  #saving: Promise<void> | undefined;
  #isFailing = false;

  constructor(options: StateFileOptions) {
    this.#options = options;
    this.#lastTickMs = options.clock.nowMs();
    this.loaded = this.#load().catch((error: unknown) => this.#warn("load", error));
  }

  get end(): ProvenEnd | undefined {
    return this.#state.end;
  }

  get url(): string | undefined {
    return this.#state.url;
  }

  /**
   * The bases' ages for a segment's header. It is an evenly spread sample that includes the oldest.
   */
  get ages(): BaseAge[] {
    const { bases, uptimeMs } = this.#state;
    const stride = Math.ceil(bases.length / backupLimits.segmentAgesMax);
    return bases
      .filter((_, i) => i % stride === 0)
      .map(([index, seenMs]) => [index, Math.floor(uptimeMs - seenMs)]);
  }

  /** A lower bound of the time since the cluster reached this base's index. */
  observedAgeMs(index: LogIndex): number {
    const { bases, uptimeMs } = this.#state;
    return uptimeMs - (bases.find(([seen]) => seen >= index)?.[1] ?? uptimeMs);
  }

  /** Records the archive's end, and the ages of the bases that it reports. */
  reached({ window, index, fingerprint, base, ages = [] }: Head, url: string): void {
    const state = this.#state;
    const timeline = timelineOf(window);
    if (timeline !== state.end?.timeline) state.bases = [];
    const isNewBase = base.mark.index > (state.bases.at(-1)?.[0] ?? 0);
    if (!isNewBase && fingerprint === state.end?.fingerprint && url === state.url) return;
    state.url = url;
    this.#learn([...ages, [base.mark.index, 0]]);
    state.end = { timeline, index, fingerprint };
    this.#saveDueMs = 0;
    void this.#saveIfDue();
  }

  /** Records that another member knows of an archive at this URL. */
  heardOf(url: string): void {
    if (url === this.#state.url) return;
    this.#state.url = url;
    this.#saveDueMs = 0;
  }

  claimRuleOf(identity: ClusterIdentity): ClaimRule | undefined {
    const { claim } = this.#state;
    return claim?.cluster === clusterKey(identity) ? claim.rule : undefined;
  }

  /** Records the rule, unless a stricter one holds. */
  limitClaim(identity: ClusterIdentity, rule: ClaimRule): void {
    const known = this.claimRuleOf(identity);
    if (rule === "whenStill" || known === "never" || known === rule) return;
    this.#state.claim = { cluster: clusterKey(identity), rule };
    this.#saveDueMs = 0;
  }

  fenceOf(identity: ClusterIdentity, url: string): string | undefined {
    const { fence } = this.#state;
    return fence?.url === url && fence.cluster === clusterKey(identity) ? fence.reason : undefined;
  }

  /** @param reason undefined if the cluster is not fenced */
  noteFence(identity: ClusterIdentity, url: string, reason: string | undefined): void {
    if (reason === this.fenceOf(identity, url)) return;
    const cluster = clusterKey(identity);
    this.#state.fence = reason === undefined ? undefined : { url, cluster, reason };
    this.#saveDueMs = 0;
  }

  /** Advances the uptime, and saves the state if that is due. Call it about once a second. */
  tick(): void {
    const { clock, retentionMs } = this.#options;
    const state = this.#state;
    // Even a monotonic clock may leap, as when a virtual machine is moved.
    state.uptimeMs += Math.min(clock.nowMs() - this.#lastTickMs, backupLimits.tickMsMax);
    this.#lastTickMs = clock.nowMs();
    while (state.uptimeMs - (state.bases[1]?.[1] ?? state.uptimeMs) > retentionMs) {
      state.bases.shift();
    }
    void this.#saveIfDue();
  }

  async flush(): Promise<void> {
    await this.#saving;
    this.#saveDueMs = 0;
    await this.#saveIfDue();
  }

  /**
   * Merges reported ages into the state. Each age is a lower bound for its base and for all older
   * ones, so the highest age wins.
   */
  #learn(ages: readonly BaseAge[]): void {
    const state = this.#state;
    const told = ages.map(([index, ageMs]) => [index, state.uptimeMs - ageMs] as const);
    const earliestFirst = [...state.bases, ...told].sort((a, b) => a[1] - b[1]);
    state.bases = [];
    for (const seen of earliestFirst) {
      if (seen[0] > (state.bases.at(-1)?.[0] ?? 0)) state.bases.push(seen);
    }
  }

  async #load(): Promise<void> {
    if (this.#options.stateFile === undefined) return;
    const { fs, path, isStale } = this.#options.stateFile;
    if ((await fs.stat(path)) === undefined) return;
    if (isStale) return fs.remove(path);
    const [checksum, json = ""] = (await fs.readFile(path)).toString().split("\n");
    if (checksum !== checksumOf(json)) throw new Error("its checksum is wrong");
    Object.assign(this.#state, JSON.parse(json));
  }

  async #saveIfDue(): Promise<void> {
    const { clock, stateFile, retentionMs } = this.#options;
    const isDue = this.#saving === undefined && clock.nowMs() >= this.#saveDueMs;
    const { url, end, claim, fence } = this.#state;
    if (!isDue || stateFile === undefined || !(url ?? end ?? claim ?? fence)) return;
    this.#saveDueMs = clock.nowMs() + Math.min(backupLimits.stateSaveIntervalMs, retentionMs / 10);
    this.#saving = this.#write(stateFile).catch((error: unknown) => this.#warn("save", error));
    await this.#saving;
    this.#saving = undefined;
  }

  async #write({ fs, path }: { readonly fs: FileSystem; readonly path: string }): Promise<void> {
    const file = await fs.open(path, (await fs.stat(path)) === undefined ? "create" : "read-write");
    const json = JSON.stringify(this.#state);
    await file.write(utf8(`${checksumOf(json)}\n${json}\n`), 0).finally(() => file.close());
    this.#isFailing = false;
  }

  #warn(verb: "load" | "save", error: unknown): void {
    rethrowInvariant(error);
    const { logger, stateFile } = this.#options;
    const fields = { path: stateFile?.path, error: messageOf(error) };
    const message = `failed to ${verb} the backup's state; retention may keep bases longer`;
    if (!this.#isFailing) logger.warn(message, fields);
    this.#isFailing = verb === "save";
  }
}

function clusterKey({ id, jump }: ClusterIdentity): string {
  return `${id}-${jump}`;
}

/**
 * The prefix names the format. Change it with the format, so that other releases ignore the file.
 */
function checksumOf(json: string): string {
  return createHash("sha256").update(`format 1 ${json}`).digest("hex");
}
