// The first start with --join (ARCHITECTURE.md): finds the cluster and joins it, or founds one.
import type { joinpb } from "@kvorum/api";
import { hexId, type MemberId, messageOf, pause, rethrowInvariant } from "@kvorum/base";
import type { DataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { readJoinNote, writeJoinNote } from "../../data-dir/join-note.ts";
import {
  createJoiningRaftLog,
  createRaftLog,
  type OpenedRaftLog,
} from "../../replication/consensus/log/open-raft-log.ts";
import { joinTiming, WaitLog } from "../../replication/membership/join/waiting.ts";
import { memberId } from "../../shared/cluster/ids.ts";
import type { MemberOptions } from "../member-options.ts";
import { Joiner } from "./joiner.ts";
import { type Founding, mayFound, type Sighting } from "./may-found.ts";

type Options = MemberOptions & { readonly joinUrls: readonly string[] };
type Step = Founding | { readonly kind: "join"; readonly admission: joinpb.Admission };

/**
 * Creates the WAL of a member that has neither a WAL nor a store. It waits for as long as it can
 * neither join nor found a cluster, and logs why. The note is written before the WAL, so a member
 * that has a WAL always knows what is left to do.
 * @throws Error if the cluster refuses the member; the reason of `options.signal`
 */
export async function joinOrFound(options: Options, dataDir: DataDirPaths): Promise<OpenedRaftLog> {
  const { name, advertisePeerUrls, clock, prng, logger, fs } = options;
  const token = `${clock.wallMs()} ${prng.float()} ${prng.float()}`;
  const search = new ClusterSearch(options, { id: memberId(advertisePeerUrls, token), dataDir });
  const step = await search.run();
  const walDir = dataDir.walDirectory;
  if (step.kind === "found") {
    logger.info("founding a cluster, since no member of --join has data");
    await writeJoinNote({ fs, dataDir }, { founderUrls: step.founderUrls });
    const members = new Map([[name, advertisePeerUrls]]);
    return createRaftLog({ ...options, initialClusterToken: token }, { walDir, members });
  }
  const { clusterId, memberId: id, others, founderUrls } = step.admission;
  logger.info("joining a cluster", {
    "cluster-id": hexId(clusterId),
    "local-member-id": hexId(id),
  });
  await writeJoinNote({ fs, dataDir }, { staysLearner: search.staysLearner, others, founderUrls });
  return createJoiningRaftLog(options, walDir, { clusterId, self: { id } });
}

class ClusterSearch {
  /** As in the note. */
  staysLearner = false;
  readonly #options: Options;
  readonly #id: MemberId;
  readonly #dataDir: DataDirPaths;
  readonly #joiner: Joiner;

  constructor(options: Options, { id, dataDir }: { id: MemberId; dataDir: DataDirPaths }) {
    this.#options = options;
    this.#id = id;
    this.#dataDir = dataDir;
    this.#joiner = new Joiner({ ...options, id });
  }

  async run(): Promise<Exclude<Step, { kind: "wait" }>> {
    const { fs, clock, signal, onEmpty } = this.#options;
    const note = await readJoinNote({ fs, dataDir: this.#dataDir });
    this.staysLearner = note?.staysLearner ?? false;
    const log = new WaitLog(this.#options, "waiting to join or found a cluster");
    onEmpty?.(this.#joiner);
    for (;;) {
      const step = await this.#tryOnce();
      signal?.throwIfAborted();
      if (step.kind !== "wait") {
        onEmpty?.(undefined);
        return step;
      }
      this.#joiner.reason = step.reason;
      log.waits(step.reason);
      await pause(clock, joinTiming.retryMs, signal);
    }
  }

  async #tryOnce(): Promise<Step> {
    const { joinUrls, advertisePeerUrls } = this.#options;
    const listed = await Promise.all(
      joinUrls.map((url) =>
        advertisePeerUrls.includes(url)
          ? { url, state: this.#joiner.presence().state! }
          : this.#look(url),
      ),
    );
    const callerUrls = this.#joiner.takeCallerUrls().filter((url) => !joinUrls.includes(url));
    let running = runningOf(listed);
    // The cluster may have gone on in members that are not listed.
    if (running.length === 0)
      running = runningOf(await Promise.all(callerUrls.map((url) => this.#look(url))));
    if (running.length > 0) return this.#askToJoin(running);
    const quietMs = joinTiming.quietMs(this.#options);
    const founding = mayFound(listed, { id: this.#id, quietMs });
    if (founding.kind !== "found" || advertisePeerUrls.includes(joinUrls[0]!)) return founding;
    // The list spells this member's URL differently, and the others will call the advertised one.
    const { url, state } = await this.#look(advertisePeerUrls[0]!);
    if (state.$case === "empty" && state.value.request?.id === this.#id) return founding;
    const reason = `this member does not respond at ${url}: correct --initial-advertise-peer-urls`;
    return { kind: "wait", reason };
  }

  async #look(url: string): Promise<Sighting> {
    const { peerClient, signal } = this.#options;
    const timeoutMs = joinTiming.presenceMs(this.#options);
    try {
      return { url, state: await peerClient.getPresence({ url, timeoutMs, signal }) };
    } catch (error) {
      rethrowInvariant(error);
      return { url, state: { $case: "failed", value: messageOf(error) } };
    }
  }

  /** All joiners ask in the same order, so that one member usually has the whole queue. */
  async #askToJoin(running: readonly Running[]): Promise<Step> {
    const led = running.filter(({ hasLeader }) => hasLeader);
    const other = led.find(({ clusterId }) => clusterId !== led[0]!.clusterId);
    if (other !== undefined) {
      const problem = `${led[0]!.url} and ${other.url} are members of different clusters`;
      return { kind: "wait", reason: `${problem}: correct --join, or stop the wrong one` };
    }
    const reasons = new Set<string>();
    for (const { url } of led.length > 0 ? led : running) {
      const outcome = await this.#ask(url);
      if (outcome.$case === "admitted") return { kind: "join", admission: outcome.value };
      if (outcome.$case === "refused") throw new Error(`can't join the cluster: ${outcome.value}`);
      if (outcome.$case === "staysLearner") return this.#noteRole({ staysLearner: outcome.value });
      if (outcome.$case === "queued") return { kind: "wait", reason: outcome.value };
      reasons.add(outcome.value);
    }
    return { kind: "wait", reason: [...reasons].join("; ") };
  }

  async #ask(url: string): Promise<NonNullable<joinpb.JoinResponse["outcome"]>> {
    const { peerClient, signal } = this.#options;
    const target = { url, timeoutMs: joinTiming.admissionMs(this.#options), signal };
    try {
      return await peerClient.postJoin(target, this.#joiner.nextRequest(this));
    } catch (error) {
      rethrowInvariant(error);
      return { $case: "unavailable", value: messageOf(error) };
    }
  }

  /** Once the old member is removed, only the note has its role. */
  async #noteRole(role: Pick<joinpb.JoinNote, "staysLearner">): Promise<Step> {
    await writeJoinNote({ fs: this.#options.fs, dataDir: this.#dataDir }, role);
    this.staysLearner = role.staysLearner;
    return { kind: "wait", reason: "it takes the role of its former member" };
  }
}

type Running = joinpb.Running & { readonly url: string };

function runningOf(sightings: readonly Sighting[]): Running[] {
  return sightings.flatMap(({ url, state }) =>
    state.$case === "running" ? { url, ...state.value } : [],
  );
}
