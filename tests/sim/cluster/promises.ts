import { bytesToLatin1, hexId, type LogIndex, type MemberId, type Term } from "@kvorum/base";
import { type Entry, type Message, MessageType } from "@kvorum/raft";
import type { Member } from "../../../packages/server/src/process/member/member.ts";
import type { Machine } from "./machine.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import type { World } from "./world.ts";

/** What one member has told the others. */
interface Promised {
  term: Term;
  /** In `term`; 0 for none. */
  vote: MemberId;
  /** The newest entries that it has acknowledged, ascending. */
  entries: readonly Pick<Entry, "index" | "term">[];
  /** The term of the leader to which it has acknowledged them. */
  leaderTerm: Term;
}

/**
 * Checks Raft's promises, by the members' messages alone: after any restart or repair a member has
 * the term, the vote and the entries that it has told others of. And all members apply the same
 * entry at each index, to a store at the same revision.
 */
export class Promises {
  readonly #world: World;
  /** By peer URL and member id, so a promise outlasts its disk unless the id changes. */
  readonly #promised = new Map<string, Promised>();
  readonly #applied = new Map<LogIndex, { readonly term: Term; readonly text: string }>();
  #appliedIndexMax: LogIndex;

  constructor(world: World, { events, machines }: SimulatedCluster) {
    this.#world = world;
    // A restored store begins with an entry for each member.
    const applied = machines.map(({ member }) => member?.applyLoop.appliedIndex ?? 0);
    this.#appliedIndexMax = Math.max(machines.length, ...applied);
    events.on("send", (machine, message) => this.#sent(machine, message));
    events.on("step", (machine, message) => this.#stepped(machine, message));
    events.on("entry", (machine, entry) => this.#applies(machine, entry));
    events.on("opened", (machine, member) => {
      const broken =
        this.#foreignStore(member) ??
        this.#brokenVote(machine, member) ??
        this.#lostEntry(machine, member);
      if (broken !== undefined) world.fail(new Error(`${machine.url} ${broken}`));
    });
  }

  #of(machine: Machine): Promised {
    const key = `${machine.url} ${machine.member!.id}`;
    const promised = this.#promised.get(key) ?? {
      term: 0,
      vote: 0n,
      entries: [],
      leaderTerm: 0,
    };
    this.#promised.set(key, promised);
    return promised;
  }

  /** Only these messages wait for the WAL. A leader has synced its own vote before it counted it. */
  #sent(machine: Machine, { type, term, index, reject, from, to }: Message): void {
    const isVote = type === MessageType.VoteResp && !reject;
    const isAck = type === MessageType.AppResp && !reject;
    if (!isVote && !isAck && type !== MessageType.App) return;
    const promised = this.#of(machine);
    if (term > promised.term) Object.assign(promised, { term, vote: 0n });
    if (term === promised.term && !isAck) promised.vote = isVote ? to : from;
    const { node } = machine.member!.consensus;
    if (!isAck || term !== node.term) return;
    if (term === promised.leaderTerm && index <= (promised.entries.at(-1)?.index ?? 0)) return;
    const entries = [];
    for (let at = Math.min(index, node.committedIndex); at <= index; at++) {
      const term = node.termAt(at);
      if (term !== undefined) entries.push({ index: at, term });
    }
    Object.assign(promised, { entries, leaderTerm: term });
  }

  /** A later leader may replace the entries. */
  #stepped(machine: Machine, { type, term }: Message): void {
    if (type !== MessageType.App && type !== MessageType.Snap) return;
    const promised = this.#of(machine);
    if (term > promised.leaderTerm) promised.entries = [];
  }

  #applies({ url, member }: Machine, { index, term, data }: Entry): void {
    const revision = member!.store.store.currentRevision;
    const text = `term ${term} at revision ${revision}: ${JSON.stringify(bytesToLatin1(data))}`;
    const known = this.#applied.get(index) ?? { term, text };
    this.#applied.set(index, known);
    this.#appliedIndexMax = Math.max(this.#appliedIndexMax, index);
    if (known.text === text) return;
    this.#world.fail(new Error(`${url} applies entry ${index} of ${text}, not of ${known.text}`));
  }

  #foreignStore({ applyLoop: { appliedIndex } }: Member): string | undefined {
    if (appliedIndex <= this.#appliedIndexMax) return undefined;
    return `has a store at entry ${appliedIndex}, which no member of its cluster has applied`;
  }

  #brokenVote(machine: Machine, member: Member): string | undefined {
    const promised = this.#of(machine);
    const { term, vote } = member.consensus.node.status().hardState;
    if (term < promised.term) return `has gone back from term ${promised.term} to ${term}`;
    if (term > promised.term || promised.vote === 0n || vote === promised.vote) return undefined;
    return `has forgotten its vote for ${hexId(promised.vote)} in term ${term}`;
  }

  #lostEntry(machine: Machine, { consensus: { node } }: Member): string | undefined {
    const { firstIndex } = node.status();
    const { entries } = this.#of(machine);
    // A donor's store may replace entries that lost against those of another leader.
    const isOverruled = entries.some(
      ({ index, term }) => (this.#applied.get(index)?.term ?? term) !== term,
    );
    const lost = entries.find(
      ({ index, term }) => index >= firstIndex && node.termAt(index) !== term,
    );
    if (lost === undefined || isOverruled) return undefined;
    return `has lost entry ${lost.index} of term ${lost.term}, which it has acknowledged`;
  }
}
