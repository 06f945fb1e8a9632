import type { Clock, MemberId, Timer } from "@kvorum/base";
import { backupLimits } from "../limits.ts";
import type { BackupSource } from "../write/source.ts";
import type { BackupPeers, Serving } from "../write/stand-in.ts";
import type { StateFile } from "../write/state-file.ts";
import type { Ownership } from "./ownership.ts";

/** What a member knows when it decides whether to serve. */
export interface Evidence {
  readonly serving: Serving;
  /** Whether its own current read of the owner record shows a fence; undefined without one. */
  readonly readsFence: boolean | undefined;
  /** Whether it has read of a fence before, or another member has. */
  readonly knowsOfFence: boolean;
  /** Whether another member of the cluster says "yes". */
  readonly doesPeerServe: boolean;
  readonly hasWaited: boolean;
  /** --restore-from-backup */
  readonly restores: boolean;
}

/**
 * Decides whether a member serves. A cluster that has been serving keeps serving behind a fence,
 * since the restore may be the wrong one. A cluster that starts from rest does not, since its
 * clients may have seen the restored cluster's newer state.
 */
export function judgeServing(evidence: Evidence): Serving {
  const { serving, readsFence, knowsOfFence, doesPeerServe, hasWaited, restores } = evidence;
  if (serving === "yes" || doesPeerServe || readsFence === false) return "yes";
  if (!hasWaited) return "starting";
  if (readsFence || knowsOfFence) return "fenced";
  return restores ? "unchecked" : "yes";
}

export interface FenceOptions {
  readonly url: string;
  readonly ownership: Ownership;
  readonly source: Pick<BackupSource, "identity">;
  readonly peers: BackupPeers;
  readonly state: StateFile;
  readonly clock: Clock;
  readonly restores: boolean;
}

/** Keeps a cluster that a restore has replaced from serving again. It gathers the `Evidence`. */
export class Fence {
  serving: Serving = "starting";
  readonly #options: FenceOptions;
  readonly #asking = new Set<MemberId>();
  readonly #servingPeers = new Set<MemberId>();
  readonly #decided = Promise.withResolvers<void>();
  #onChange: ((reason: string | undefined) => void) | undefined;
  #waiting: Timer | undefined;
  #hasWaited = false;

  constructor(options: FenceOptions) {
    this.#options = options;
  }

  /** Why the cluster is fenced, and the ways on. It is kept for a start without the target. */
  get reason(): string | undefined {
    const { source, state, url } = this.#options;
    const identity = source.identity();
    return identity && state.fenceOf(identity, url);
  }

  /**
   * Call it when the member would begin to serve. It has a quorum then, so its peers can be asked.
   * It resolves once the member serves or is fenced, and waits for that at most `startWaitMs`.
   * @param onChange gets the reason each second while the member must not serve, and undefined when
   *   it may serve again
   */
  admit(onChange: (reason: string | undefined) => void): Promise<void> {
    this.#onChange = onChange;
    this.#waiting = this.#options.clock.after(backupLimits.startWaitMs, () => {
      this.#hasWaited = true;
      this.decide();
    });
    this.tick();
    return this.#decided.promise;
  }

  tick(): void {
    this.decide();
    if (this.#onChange === undefined || this.serving === "yes") return;
    this.#options.ownership.tick();
    // A silent member must not delay the others' responses.
    for (const id of this.#options.peers.ids()) if (!this.#asking.has(id)) void this.#ask(id);
  }

  /** Call it after each check of the owner record. */
  decide(): void {
    const { ownership, restores } = this.#options;
    const role = ownership.isCurrent ? ownership.role : undefined;
    const readsFence = role && role.kind === "fenced";
    const before = this.serving;
    if (role) this.#note(role.kind === "fenced" ? role.problem : undefined);
    if (this.#onChange === undefined) return;
    this.serving = judgeServing({
      serving: before,
      readsFence,
      knowsOfFence: this.reason !== undefined,
      doesPeerServe: this.#servingPeers.size > 0,
      hasWaited: this.#hasWaited,
      restores,
    });
    if (this.serving === "fenced") this.#onChange(this.reason);
    else if (before === "fenced") this.#onChange(undefined);
    if (this.serving === "starting") return;
    this.#waiting?.clear();
    this.#decided.resolve();
  }

  /** The decision stands from now on. A member that has none yet never serves. */
  stop(): void {
    this.#waiting?.clear();
    this.#onChange = undefined;
  }

  #note(reason: string | undefined): void {
    const { source, state, url } = this.#options;
    const identity = source.identity();
    if (identity) state.noteFence(identity, url, reason);
  }

  async #ask(id: MemberId): Promise<void> {
    const { peers } = this.#options;
    this.#asking.add(id);
    const standing = await peers.ask(id);
    this.#asking.delete(id);
    // The restored cluster's member may have taken that URL.
    if (standing === undefined || !peers.isConnected(id)) return;
    // A member that knows no fences, such as etcd, serves whenever it has a quorum.
    if (standing === "none" || (standing.serving ?? "yes") === "yes") this.#servingPeers.add(id);
    else if (standing.fence) this.#note(standing.fence);
    this.decide();
  }
}
