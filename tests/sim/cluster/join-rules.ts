import { hexId, type MemberId } from "@kvorum/base";
import { ConfChangeType, decodeConfChange, type Entry } from "@kvorum/raft";
import type { Member } from "../../../packages/server/src/process/member/member.ts";
import { memberFromJson } from "../../../packages/server/src/shared/cluster/cluster-member.ts";
import type { Machine } from "./machine.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import type { World } from "./world.ts";

/** Checks the rules of --join, by what it knows of the disks and of the operator's requests. */
export class JoinRules {
  /** The members that the operator has asked to remove. */
  readonly removable = new Set<MemberId>();
  /** The URLs of the learners that the operator has added, until it asks for their promotion. */
  readonly learnerUrls = new Set<string>();
  /** The member whose WAL each disk holds. */
  readonly disks = new Map<Machine, Pick<Member, "id" | "clusterId">>();
  readonly #world: World;
  readonly #cluster: SimulatedCluster;
  /** Those that have run, and whose disks are gone. */
  readonly #lost = new Set<MemberId>();
  readonly #checkedEntries = new Set<string>();
  readonly #servingClusters = new Set<bigint>();

  constructor(world: World, cluster: SimulatedCluster) {
    this.#world = world;
    this.#cluster = cluster;
    const check = (machine: Machine, broken: string | undefined) =>
      broken !== undefined && world.fail(new Error(`${machine.url} ${broken}`));
    cluster.events.on("opened", (machine, member) => check(machine, this.#opened(machine, member)));
    cluster.events.on("entry", (machine, entry) => check(machine, this.#applies(machine, entry)));
    cluster.events.on("log", (machine, message) => check(machine, this.#logs(machine, message)));
  }

  get listed(): Machine[] {
    return this.#cluster.machines.filter(({ url }) => this.#isListed(url));
  }

  wipe(machine: Machine): void {
    const held = this.disks.get(machine);
    // After the removal of the old member, only the note on this disk had the role.
    if (held === undefined) this.learnerUrls.delete(machine.url);
    else this.#lost.add(held.id);
    this.disks.delete(machine);
    machine.wipe();
  }

  /** Whether most voters of the member's cluster have their disks, not counting `without`'s. */
  hasIntactQuorum({ cluster }: Member, without?: Machine): boolean {
    // A member may not know yet of a removal after which the other has exited.
    const intact = [...this.disks].flatMap(([machine, { id }]) =>
      machine === without || machine.isRemoved ? [] : id,
    );
    const voters = cluster.voters();
    return voters.filter(({ id }) => intact.includes(id)).length > voters.length / 2;
  }

  #isListed(url: string): boolean {
    return this.#cluster.settings.joinUrls!.includes(url);
  }

  #opened(machine: Machine, { id, clusterId }: Member): string | undefined {
    this.disks.set(machine, { id, clusterId });
    return this.#lost.has(id) ? `runs as ${hexId(id)} again, with another disk` : undefined;
  }

  #logs({ member }: Machine, message: string): string | undefined {
    if (message.startsWith("founding a cluster")) {
      this.#world.reach("founding");
      const holder = this.listed.find((machine) => this.disks.has(machine));
      return holder && `founds a cluster, although ${holder.url} has data`;
    }
    if (message.startsWith("replacing a member")) {
      this.#world.reach("replacement");
      const staying = member!.cluster.learners().filter(({ id }) => this.#isHeld(id));
      const isFull = staying.length >= this.#cluster.settings.learnersMax!;
      return isFull ? "removes a member, although no learner's slot is free" : undefined;
    }
    if (!message.startsWith("published local member")) return undefined;
    const { cluster, clusterId } = member!;
    const voting = cluster.voters().filter(({ peerUrls }) => this.#isListed(peerUrls[0]!));
    if (voting.length > this.listed.length / 2) this.#servingClusters.add(clusterId);
    return this.#servingClusters.has(clusterId) ? undefined : "serves before most listed ones vote";
  }

  #isHeld(id: MemberId): boolean {
    return [...this.disks.values()].some((held) => held.id === id);
  }

  #applies(machine: Machine, { index, type, data }: Entry): string | undefined {
    const { cluster, clusterId } = machine.member!;
    const change = decodeConfChange(type, data);
    if (change === undefined || !("type" in change)) return undefined;
    if (this.#checkedEntries.has(`${clusterId} ${index}`)) return undefined;
    this.#checkedEntries.add(`${clusterId} ${index}`);
    const target = cluster.member(change.nodeId);
    const name = hexId(change.nodeId);
    if (change.type === ConfChangeType.RemoveNode) {
      const isIntact = this.#isHeld(change.nodeId) && !this.removable.has(change.nodeId);
      return target && isIntact ? `removes ${name}, which has its disk` : undefined;
    }
    if (change.type !== ConfChangeType.AddNode || index === 1) return undefined;
    const context = memberFromJson(Buffer.from(change.context).toString());
    if (!context.isPromote) return context.name ? `adds the joiner ${name} as a voter` : undefined;
    if (!target?.isLearner) return undefined;
    this.#world.reach("promotion");
    const isOperators = this.learnerUrls.has(target.peerUrls[0]!);
    return isOperators ? `promotes the operator's learner ${name}` : undefined;
  }
}
