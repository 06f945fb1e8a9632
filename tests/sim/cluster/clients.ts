import { ApiError, etcdserverpb } from "@kvorum/api";
import {
  checkLinearizability,
  type HistoryEntry,
  type RegisterOperation,
} from "../../support/linearizability.ts";
import type { Machine } from "./machine.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import { textOf, type Watches } from "./watches.ts";
import type { World } from "./world.ts";

const kv = etcdserverpb.KVDefinition.methods;
const { leaseGrant } = etcdserverpb.LeaseDefinition.methods;
const NOTHING = new Uint8Array();

const KEYS = ["a", "b", "c", "d", "e"];
/** For each member. The search for a linearization is exponential in the concurrent requests. */
const IN_FLIGHT_MAX = 4;

/** An operation whose outcome is unknown until it returns. */
interface Request extends HistoryEntry {
  operation: RegisterOperation;
  returnedAt: number;
  /** The revision that the response says a write had. */
  revision?: number;
}

/** Clients that read, write, swap and delete a few keys at random members. Values are unique. */
export class Clients {
  readonly #world: World;
  readonly #cluster: SimulatedCluster;
  readonly #watches: Watches;
  readonly #requests: Request[] = [];
  readonly #inFlight = new WeakMap<object, number>();
  readonly #lastSeen = new Map<string, string | undefined>();
  /** Orders calls and returns, also those within one simulated instant. */
  #moment = 0;

  constructor(world: World, cluster: SimulatedCluster, watches: Watches) {
    this.#world = world;
    this.#cluster = cluster;
    this.#watches = watches;
  }

  /** Begins one request, unless the chosen member has too many. */
  request(): void {
    const machine = this.#world.pick(this.#cluster.serving);
    const member = machine?.serving;
    if (machine === undefined || member === undefined || member.consensus.node.isLearner) return;
    const count = (by: number) =>
      this.#inFlight.set(member, (this.#inFlight.get(member) ?? 0) + by);
    if (this.#inFlight.get(member) === IN_FLIGHT_MAX) return;
    count(1);
    this.#anyRequest(machine).then(() => count(-1), this.#world.fail);
  }

  /** Reads every key at a member, so that a lost write shows. */
  async readAll(machine: Machine): Promise<boolean> {
    return (await Promise.all(KEYS.map((key) => this.#read(machine, key)))).every(Boolean);
  }

  /** Call once the watches have seen every revision. @throws what is wrong with the responses */
  check(): void {
    const revisions = this.#revisionsOfValues();
    for (const { key, operation, revision } of this.#requests) {
      if (revision === undefined) continue;
      const [change] = this.#watches.changeLog.get(revision) ?? [];
      if (change?.key === key && change.value === operation.value) continue;
      throw new Error(
        `${key}=${operation.value} was acknowledged as ${revision}, and is not there`,
      );
    }
    // An unacknowledged write that no revision holds has not happened. That shortens the search.
    const result = checkLinearizability(
      this.#requests.filter(
        ({ operation: { value }, returnedAt }) =>
          Number.isFinite(returnedAt) || value === undefined || revisions.has(value),
      ),
    );
    if (result.isLinearizable) return;
    const [stuck, before] = [result.stuckAt, result.order.slice(-3)].map((x) => JSON.stringify(x));
    throw new Error(`not linearizable: ${stuck} can't follow ${before}`);
  }

  #revisionsOfValues(): Map<string, number> {
    const revisions = new Map<string, number>();
    for (const [revision, changes] of this.#watches.changeLog) {
      for (const { key, value } of changes) {
        if (value === undefined) continue;
        const first = revisions.get(value);
        if (first !== undefined) {
          throw new Error(`${key}=${value} was applied twice, as ${first} and ${revision}`);
        }
        revisions.set(value, revision);
      }
    }
    return revisions;
  }

  #anyRequest(machine: Machine): Promise<unknown> {
    const key = this.#world.pick(KEYS)!;
    const value = `v${++this.#moment}`;
    const draw = this.#world.prng.below(100);
    if (draw < 35) return this.#read(machine, key);
    if (draw < 75) return this.#put(machine, key, value);
    if (draw < 92) return this.#swap(machine, key, value);
    if (draw < 96) return this.#delete(machine, key);
    if (draw < 98) return this.#putWithLease(machine, value);
    return this.#compact(machine);
  }

  async #read(machine: Machine, key: string): Promise<boolean> {
    const request = this.#begin(key, { kind: "read", value: undefined });
    const response = await this.#cluster.call(machine, "KV", kv.range, { key: Buffer.from(key) });
    if (response instanceof ApiError) return false;
    const [found] = response.kvs;
    request.operation = { kind: "read", value: found && textOf(found.value) };
    this.#end(request, found?.modRevision);
    this.#world.reach("read");
    return true;
  }

  async #put(machine: Machine, key: string, value: string): Promise<void> {
    const request = this.#begin(key, { kind: "write", value });
    const response = await this.#cluster.call(machine, "KV", kv.put, putOf(key, value));
    if (response instanceof ApiError) return;
    this.#end(request, response.header!.revision);
    this.#world.reach("write");
  }

  async #swap(machine: Machine, key: string, value: string): Promise<void> {
    const expected = this.#lastSeen.get(key) ?? "never written";
    const request = this.#begin(key, { kind: "swap", expected, value, swapped: undefined });
    const compare: etcdserverpb.Compare = {
      ...etcdserverpb.Compare.decode(NOTHING),
      key: Buffer.from(key),
      target: etcdserverpb.Compare_CompareTarget.VALUE,
      targetUnion: { $case: "value", value: Buffer.from(expected) },
    };
    const response = await this.#cluster.call(machine, "KV", kv.txn, {
      compare: [compare],
      success: [{ request: { $case: "requestPut", value: putOf(key, value) } }],
    });
    if (response instanceof ApiError) return;
    request.operation = { kind: "swap", expected, value, swapped: response.succeeded };
    this.#end(request, response.succeeded ? response.header!.revision : undefined);
  }

  async #delete(machine: Machine, key: string): Promise<void> {
    const request = this.#begin(key, { kind: "write", value: undefined });
    const fields = { key: Buffer.from(key) };
    const response = await this.#cluster.call(machine, "KV", kv.deleteRange, fields);
    if (response instanceof ApiError) return;
    this.#end(request, response.deleted > 0 ? response.header!.revision : undefined);
  }

  /** The lease expires, so its key is no register. Watches and hashes still cover it. */
  async #putWithLease(machine: Machine, value: string): Promise<void> {
    const granted = await this.#cluster.call(machine, "Lease", leaseGrant, { TTL: 2 });
    if (granted instanceof ApiError || machine.serving === undefined) return;
    const put = { ...putOf(`leased/${value}`, value), lease: granted.ID };
    await this.#cluster.call(machine, "KV", kv.put, put);
  }

  /** Only revisions that a watcher has seen are compacted, so that the change log gets no gap. */
  async #compact(machine: Machine): Promise<void> {
    const watches = this.#watches;
    const revision = watches.revision - this.#world.prng.below(20);
    if (revision <= watches.compactedMax) return;
    watches.compactedMax = revision;
    await this.#cluster.call(machine, "KV", kv.compact, { revision });
  }

  #begin(key: string, operation: RegisterOperation): Request {
    const calledAt = ++this.#moment;
    const request = { key, operation, calledAt, client: calledAt, returnedAt: Infinity };
    this.#requests.push(request);
    return request;
  }

  #end(request: Request, revision: number | undefined): void {
    request.returnedAt = ++this.#moment;
    this.#world.note("client", () => JSON.stringify({ ...request, revision }));
    if (revision === undefined) return;
    request.revision = revision;
    this.#lastSeen.set(request.key, request.operation.value);
  }
}

export function putOf(key: string, value: string): etcdserverpb.PutRequest {
  const defaults = etcdserverpb.PutRequest.decode(NOTHING);
  return { ...defaults, key: Buffer.from(key), value: Buffer.from(value) };
}
