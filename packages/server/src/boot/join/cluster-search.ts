import type { joinpb } from "@kvorum/api";
import { hexId, type MemberId, messageOf, pause, rethrowInvariant } from "@kvorum/base";
import type { DataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { readJoinNote, writeJoinNote } from "../../data-dir/join-note.ts";
import { askPresence, type Sighting } from "../../replication/membership/join/ask-presence.ts";
import { joinTiming } from "../../replication/membership/join/waiting.ts";
import type { MemberOptions } from "../member-options.ts";
import type { BackupWatch, Staged } from "./backup-watch.ts";
import type { EmptyDirectory } from "./empty-directory.ts";
import { Joiner } from "./joiner.ts";
import { type Founding, mayFound, type Wait, wait } from "./may-found.ts";

export interface SearchParts {
  readonly id: MemberId;
  readonly dataDir: DataDirPaths;
  readonly directory: EmptyDirectory;
  /** Undefined without --backup-url. */
  readonly backup: BackupWatch | undefined;
  /** The peer URLs of the other members, if --initial-cluster founds a cluster of several. */
  readonly cofounderUrls: readonly string[];
}

type Step =
  | Wait
  | { readonly kind: "found"; readonly founderUrls: string[] }
  | ({ readonly kind: "restore"; readonly founderUrls: string[] } & Staged)
  | { readonly kind: "join"; readonly admission: joinpb.Admission };
type Running = joinpb.Running & Pick<Sighting, "url" | "address">;

const STATIC_RESTORE = ". For a restore, all members need --join in place of --initial-cluster";

const STATE_EXISTING =
  '--initial-cluster-state is "existing". Start a member that has data, or mount the volume of its ' +
  "data or its backup; or, to found an empty cluster, remove that flag";

/**
 * Asks the listed members, again and again, until this empty one can join or found a cluster. Each
 * round proves anew that it may, so the proof also holds at the end of a long restore.
 */
export class ClusterSearch {
  /** As in the note. */
  staysLearner = false;
  readonly #options: MemberOptions;
  readonly #parts: SearchParts;
  readonly #joiner: Joiner;

  constructor(options: MemberOptions, parts: SearchParts) {
    this.#options = options;
    this.#parts = parts;
    this.#joiner = new Joiner({ ...options, ...parts, objection: () => this.#objection() });
  }

  /** @throws StartAgain, once the directory can be opened anew */
  async run(): Promise<Exclude<Step, Wait>> {
    const { clock, signal, phase, onEmpty } = this.#options;
    const { directory, backup } = this.#parts;
    try {
      const step = await this.#search().finally(() => backup?.stop());
      await directory.check();
      phase.enter("opening");
      onEmpty?.(undefined);
      return step;
    } catch (error) {
      signal?.throwIfAborted();
      // A changed directory also explains any other error.
      await directory.check().catch(async (change: unknown) => {
        phase.enter("searching", messageOf(change));
        await directory.settled(clock, signal);
        throw change;
      });
      throw error;
    }
  }

  async #search(): Promise<Exclude<Step, Wait>> {
    const { fs, clock, signal, joinUrls, phase, onEmpty } = this.#options;
    const { dataDir, directory } = this.#parts;
    this.staysLearner = (await readJoinNote({ fs, dataDir }))?.staysLearner ?? false;
    phase.enter("searching");
    onEmpty?.(this.#joiner);
    for (;;) {
      const step = await (joinUrls ? this.#tryListed(joinUrls) : this.#tryStatic());
      signal?.throwIfAborted();
      if (step.kind !== "wait") return step;
      phase.enter("searching", step.reason, step.plannedMs);
      await pause(clock, joinTiming.retryMs, signal);
      await directory.check();
    }
  }

  #objection(): string | undefined {
    const isExisting = this.#options.initialClusterState === "existing";
    return this.#parts.backup?.objection ?? (isExisting ? STATE_EXISTING : undefined);
  }

  async #tryStatic(): Promise<Step> {
    const { backup, cofounderUrls } = this.#parts;
    await backup?.poll();
    if (cofounderUrls.length > 0) return this.#tryWithCofounders();
    // A sole member may have been given further members, which still have the data.
    const [caller] = this.#joiner.callers;
    if (caller === undefined)
      return this.#found({ founderUrls: [], objection: undefined, dissent: undefined });
    const call = `${caller.peerUrls[0]} of cluster ${hexId(caller.clusterId)} calls this member`;
    return wait(`${call}: give all members --join, or stop that one`);
  }

  /** The archive is no obstacle if the other members have begun it, and this one comes late. */
  async #tryWithCofounders(): Promise<Step> {
    const { peerClient, signal } = this.#options;
    const timeoutMs = joinTiming.presenceMs(this.#options);
    const ask = async (url: string) => {
      const [sightings, standing] = await Promise.all([
        askPresence(this.#options, url),
        // A member that is empty or down has no standing.
        peerClient.getBackupStanding({ url, timeoutMs, signal }).catch(rethrowInvariant),
      ]);
      const seesArchive = sightings.some(
        ({ state }) => state.$case === "empty" && state.value.archiveView !== "",
      );
      return { url, seesArchive, isOwner: typeof standing === "object" && standing.isOwner };
    };
    const others = await Promise.all(this.#parts.cofounderUrls.map(ask));
    const witness = others.find(({ seesArchive }) => seesArchive);
    const objection =
      this.#objection() ?? (witness && `${witness.url} sees the backup of a cluster`);
    const mayBegin = objection === undefined || others.some(({ isOwner }) => isOwner);
    return mayBegin ? { kind: "found", founderUrls: [] } : wait(`${objection}${STATIC_RESTORE}`);
  }

  /** For the member that has proven that no other has data. */
  async #found(founding: Omit<Exclude<Founding, Wait>, "kind">): Promise<Step> {
    const { founderUrls, objection, dissent } = founding;
    const { backup, directory } = this.#parts;
    if (dissent !== undefined && this.#options.restoresFromBackup) return wait(dissent);
    // A volume that has just been mounted must not be fenced.
    await directory.check();
    const staged = await backup?.restore();
    if (staged !== undefined) return { kind: "restore", founderUrls, ...staged };
    const own = this.#objection();
    return own === undefined ? (objection ?? { kind: "found", founderUrls }) : wait(own);
  }

  async #tryListed(joinUrls: readonly string[]): Promise<Step> {
    const listed = await Promise.all(joinUrls.map((url) => this.#askListed(url)));
    let running = runningOf(listed);
    // The cluster may have gone on in members that are not listed.
    if (running.length === 0) {
      const callerUrls = this.#joiner.callers.flatMap(({ peerUrls }) => peerUrls);
      const unlisted = callerUrls.filter((url) => !joinUrls.includes(url));
      running = runningOf(
        await Promise.all(unlisted.map((url) => askPresence(this.#options, url))),
      );
    }
    if (running.length > 0) return this.#askToJoin(running);
    const step = await this.#tryFounding(joinUrls, listed);
    // Every listed member looks, since the founder's share may be the one that is not mounted.
    void this.#parts.backup?.poll();
    return step;
  }

  async #tryFounding(joinUrls: readonly string[], listed: Sighting[][]): Promise<Step> {
    const { advertisePeerUrls } = this.#options;
    const { id } = this.#parts;
    const founding = mayFound(listed, { id, quietMs: joinTiming.quietMs(this.#options) });
    if (founding.kind !== "found") return founding;
    if (advertisePeerUrls.includes(joinUrls[0]!)) return this.#found(founding);
    // The list spells this member's URL differently, and the others will call the advertised one.
    const url = advertisePeerUrls[0]!;
    const isThis = ({ state }: Sighting) =>
      state.$case === "empty" && state.value.request?.id === id;
    if ((await askPresence(this.#options, url)).some(isThis)) return this.#found(founding);
    return wait(`this member does not respond at ${url}: correct --initial-advertise-peer-urls`);
  }

  /** A member need not reach its own advertised URL, but another process may respond there too. */
  async #askListed(url: string): Promise<Sighting[]> {
    const sightings = await askPresence(this.#options, url);
    if (!this.#options.advertisePeerUrls.includes(url)) return sightings;
    const { state } = await this.#joiner.presence("");
    return [{ url, address: undefined, state: state! }, ...sightings];
  }

  /** All joiners ask in the same order, so that one member usually has the whole queue. */
  async #askToJoin(running: readonly Running[]): Promise<Step> {
    const led = running.filter(({ hasLeader }) => hasLeader);
    const doubt = led.length > 0 ? this.#doubtOf(led) : undefined;
    if (doubt !== undefined) return wait(doubt);
    const reasons = new Set<string>();
    for (const sponsor of led.length > 0 ? led : running) {
      const outcome = await this.#ask(sponsor);
      if (outcome.$case === "admitted") return { kind: "join", admission: outcome.value };
      if (outcome.$case === "refused") throw new Error(`can't join the cluster: ${outcome.value}`);
      if (outcome.$case === "staysLearner") return this.#noteRole({ staysLearner: outcome.value });
      if (outcome.$case === "queued") return wait(outcome.value);
      reasons.add(outcome.value);
    }
    return wait([...reasons].join("; "));
  }

  /**
   * Says why these members may not be of this member's cluster. A cluster that calls this member
   * counts as much as a listed one, since the list may be outdated.
   */
  #doubtOf(members: readonly Running[]): string | undefined {
    const { url, clusterId } = members[0]!;
    const { callers, hasListened } = this.#joiner;
    const remedy = "correct --join, or stop the wrong one";
    const other = members.find((each) => each.clusterId !== clusterId);
    if (other) return `${url} and ${other.url} are members of different clusters: ${remedy}`;
    const caller = callers.find((each) => each.clusterId !== clusterId);
    if (caller !== undefined) {
      const call = `${caller.peerUrls[0]} of cluster ${hexId(caller.clusterId)} calls this member`;
      return `${url} is of cluster ${hexId(clusterId)}, but ${call}: ${remedy}`;
    }
    if (hasListened || callers.length > 0) return undefined;
    const listening = `listens for ${joinTiming.quietMs(this.#options)} ms`;
    return `before it joins ${url}, it ${listening} whether another cluster calls it`;
  }

  async #ask(sponsor: Running): Promise<NonNullable<joinpb.JoinResponse["outcome"]>> {
    const { url, address, clusterId } = sponsor;
    // A member without a leader may admit too, as the first voter of two does.
    const doubt = this.#doubtOf([sponsor]);
    if (doubt !== undefined) return { $case: "unavailable", value: doubt };
    const { peerClient, signal } = this.#options;
    const target = { url, address, timeoutMs: joinTiming.admissionMs(this.#options), signal };
    try {
      return await peerClient.postJoin(target, this.#joiner.nextRequest(this, clusterId));
    } catch (error) {
      rethrowInvariant(error);
      return { $case: "unavailable", value: messageOf(error) };
    }
  }

  /** Once the old member is removed, only the note has its role. */
  async #noteRole(role: Pick<joinpb.JoinNote, "staysLearner">): Promise<Step> {
    await writeJoinNote({ fs: this.#options.fs, dataDir: this.#parts.dataDir }, role);
    this.staysLearner = role.staysLearner;
    return wait("it takes the role of its former member");
  }
}

function runningOf(sightings: readonly (readonly Sighting[])[]): Running[] {
  return sightings
    .flat()
    .flatMap(({ state, ...at }) => (state.$case === "running" ? { ...at, ...state.value } : []));
}
