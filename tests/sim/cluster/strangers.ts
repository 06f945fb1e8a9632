import { EventEmitter } from "node:events";
import { join } from "node:path";
import { ApiError, etcdserverpb } from "@kvorum/api";
import { pause } from "@kvorum/base";
import { MessageType } from "@kvorum/raft";
import { readEngineFile } from "../../../packages/server/src/data-dir/stores/engine-file.ts";
import { PATHS } from "../../support/simulated-member.ts";
import { putOf } from "./clients.ts";
import type { Faults } from "./faults.ts";
import type { FormerCluster } from "./former-cluster.ts";
import { Machine, type MachineEvents } from "./machine.ts";
import type { Repairs } from "./repairs.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import { MISAPPLIED_KEY } from "./watches.ts";
import type { World } from "./world.ts";

const { put } = etcdserverpb.KVDefinition.methods;

const CONTRADICTED = /is of another history than members|directory was emptied or restored/;
const ENDS = new RegExp(`${CONTRADICTED.source}|has already been bootstrapped`);
/** Beside a healthy quorum, a stranger must stop and a diverged member be outvoted in this time. */
const FOUND_WITHIN_MS = 10_000;
/** Where a copy of a member runs while the member itself does too. */
const OTHER_HOST = "http://127.0.0.1:999";

/**
 * - "survivor": a member of the former cluster runs at its URL, instead of the new one.
 * - "copy": it runs on another host, beside the new one, and dials the others.
 * - "emptied": a member starts without its volume.
 * - "odd restore": it was restored from another snapshot than the others.
 */
type Kind = "survivor" | "copy" | "emptied" | "odd restore";

interface Parts {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly former: FormerCluster;
  readonly faults: Faults;
  readonly repairs: Repairs;
}

/**
 * Brings data of other histories into a cluster, with its ids and URLs. No stranger may vote,
 * acknowledge, lead or serve. The other checks show that no member is harmed by it.
 */
export class Strangers {
  readonly #parts: Parts;
  /** The machines that the cluster began with, which are those that the former cluster knows. */
  readonly #founders: readonly Machine[];
  #isVisiting = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#founders = [...parts.cluster.machines];
  }

  /** Before the first start, one machine of a restored cluster may get the wrong data. */
  spoilRestore(): void {
    const { world, former } = this.#parts;
    if (!former.isRestoredFrom || world.chance(0.3)) return;
    this.#visit(world.pick(["survivor", "odd restore"])!, 6_000).catch(world.fail);
  }

  /** Injects one fault. Call it only once the cluster has served. */
  inject(): void {
    const { world } = this.#parts;
    if (world.chance(0.3)) this.#swapStore().catch(world.fail);
    else this.#visit(this.#anyKind(), world.pick([1_500, 4_000, 8_000])!).catch(world.fail);
  }

  /** In a healthy cluster, a stranger must stop, and a member that misapplies a put be outvoted. */
  async checkDetection(): Promise<void> {
    const { world, cluster, former } = this.#parts;
    const isUnchanged =
      String(cluster.members.map(({ url }) => url)) ===
      String(this.#founders.map(({ url }) => url));
    if (!isUnchanged) return;
    // A stranger counts only its own voters, and after --force-new-cluster most have other ids.
    if (world.chance(0.5) || !former.sharesMemberIds) return world.finish(this.#misapply());
    const kind = this.#anyKind();
    const hasEnded = await world.finish(this.#visit(kind, FOUND_WITHIN_MS));
    if (hasEnded === false) throw new Error(`a stranger (${kind}) runs on beside a quorum`);
  }

  #anyKind(): Kind {
    return this.#parts.world.pick(["survivor", "survivor", "copy", "emptied", "odd restore"])!;
  }

  /** @returns whether the stranger has ended by itself; undefined if none has come */
  async #visit(kind: Kind, forMs: number): Promise<boolean | undefined> {
    const { world, former } = this.#parts;
    const victim = world.pick(this.#founders)!;
    if (this.#isVisiting || victim.isRemoved) return undefined;
    // Nobody can tell an emptied member from a new one before it has published.
    if (kind === "emptied" && !this.#isKnownToAll(victim)) return undefined;
    const diskOf =
      kind === "survivor" || kind === "copy" ? former.machineAt(victim.url) : undefined;
    if (diskOf === undefined && kind !== "emptied" && kind !== "odd restore") return undefined;
    this.#isVisiting = true;
    const stranger = this.#stranger(kind === "copy" ? OTHER_HOST : victim.url, diskOf);
    let hasEnded = false;
    const run = async () => {
      if (kind === "odd restore") await former.restoreLater(stranger);
      world.reach(`stranger: ${kind}`);
      stranger.start();
      const endMs = world.clock.nowMs() + forMs;
      while (stranger.isRunning && world.clock.nowMs() < endMs) {
        if (stranger.serving) throw new Error(`a stranger (${kind}) serves at ${stranger.url}`);
        await pause(world.clock, 50);
      }
      hasEnded = !stranger.isRunning;
      if (hasEnded) world.reach(`stranger stopped: ${kind}`);
      else stranger.crash("keep");
    };
    if (kind !== "copy" && victim.isRunning) victim.crash("keep");
    await (kind === "copy" ? run() : victim.service(run));
    this.#isVisiting = false;
    victim.start();
    return hasEnded;
  }

  #isKnownToAll({ url }: Machine): boolean {
    const { members } = this.#parts.cluster;
    return members.every((machine) => machine.hasSeenPublished.has(url));
  }

  #stranger(url: string, diskOf: Machine | undefined): Machine {
    const { world, cluster } = this.#parts;
    const events = new EventEmitter<MachineEvents>();
    events.on("send", (_, { type, reject }) => {
      const isPromise = type === MessageType.VoteResp || type === MessageType.AppResp;
      if ((isPromise && !reject) || type === MessageType.App) {
        world.fail(
          new Error(`a stranger at ${url} takes part in Raft, with a message of type ${type}`),
        );
      }
    });
    const urls = this.#founders.map((each) => each.url);
    const initialCluster = () => new Map(urls.map((each) => [each, [each]]));
    const member = { ...cluster.settings, initialClusterState: "new", initialCluster } as const;
    const options = { url, member, peerUrls: () => urls, events, diskOf, mayEndWith: ENDS };
    return new Machine(world, cluster.network, options);
  }

  /** Puts a store of the former cluster under a member's WAL. */
  async #swapStore(): Promise<void> {
    const { world, cluster, former, faults, repairs } = this.#parts;
    const victim = world.pick(this.#founders.filter(({ member }) => member !== undefined));
    const from = former.machineAt(world.pick(this.#founders)!.url);
    const isSpared = (each: Machine) => each !== victim && !each.isSuspect;
    if (!victim?.serving || from === undefined || !cluster.members.some(isSpared)) return;
    faults.crash(victim);
    await victim.service(async () => {
      const [theirs, ours] = await Promise.all([storeOf(from), storeOf(victim)]);
      repairs.damaged(victim);
      ours!.rollBack(theirs!.copy());
      world.reach("swapped store");
    });
    victim.start();
  }

  /** One member writes another value than it was told to, with valid checksums. */
  async #misapply(): Promise<void> {
    const { world, cluster, repairs } = this.#parts;
    const victim = world.pick(
      cluster.serving.filter(({ member }) => member!.cluster.voters().length > 2),
    );
    const member = victim?.serving;
    if (victim === undefined || member === undefined || !repairs.mayRepair(victim)) return;
    const { store } = member.store;
    const apply = store.put.bind(store);
    let isWrong = false;
    store.put = (request, consumer) => {
      if (String(Buffer.from(request.key)) !== MISAPPLIED_KEY) return apply(request, consumer);
      isWrong = true;
      repairs.damaged(victim);
      return apply({ ...request, value: Buffer.from("wrong") }, consumer);
    };
    const outcome = await cluster.call(cluster.leader!, "KV", put, putOf(MISAPPLIED_KEY, "right"));
    if (outcome instanceof ApiError) throw outcome;
    // The members go on, so that their indexes differ when they compare.
    for (const endMs = world.clock.nowMs() + FOUND_WITHIN_MS; victim.member === member;) {
      if (world.clock.nowMs() > endMs)
        throw new Error(`${victim.url} serves on with a wrong value`);
      const { leader } = cluster;
      if (leader?.serving)
        void cluster.call(leader, "KV", put, putOf("flood/0", `m${world.clock.nowMs()}`));
      await pause(world.clock, 1 + world.prng.below(200));
    }
    if (isWrong) world.reach("misapplied put outvoted");
  }
}

async function storeOf({ node }: Machine) {
  const name = (await readEngineFile(node.fileSystem, PATHS))?.directory ?? "db";
  return node.stores.storeIn(node.fileSystem, join(PATHS.memberDirectory, name));
}
