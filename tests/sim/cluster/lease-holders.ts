import { ApiError, etcdserverpb } from "@kvorum/api";
import { type LeaseId, pause } from "@kvorum/base";
import type { Machine } from "./machine.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import type { World } from "./world.ts";

const { leaseGrant } = etcdserverpb.LeaseDefinition.methods;
const { LeaseKeepAliveRequest, LeaseKeepAliveResponse } = etcdserverpb;

const TTL_SECONDS = 2;
const RENEW_EVERY_MS = 200;
const RENEWALS_MAX = 15;

/**
 * Clients that renew a lease at one member, and count on it for a TTL from each renewal, as the
 * holder of a lock does. No member may revoke the lease within that time.
 */
export class LeaseHolders {
  readonly #world: World;
  readonly #cluster: SimulatedCluster;
  /** The leases that no member has revoked, and until when their holders count on them. */
  readonly #held = new Map<LeaseId, number>();

  constructor(world: World, cluster: SimulatedCluster) {
    this.#world = world;
    this.#cluster = cluster;
  }

  /** Resolves once the lease is granted or refused. Its renewals then go on for three seconds. */
  async hold(machine: Machine): Promise<void> {
    const member = machine.serving;
    if (member === undefined || member.consensus.node.isLearner) return;
    const granted = await this.#cluster.call(machine, "Lease", leaseGrant, { TTL: TTL_SECONDS });
    if (granted instanceof ApiError) return;
    this.#keep(machine, granted.ID).catch(this.#world.fail);
    this.#watch(granted.ID).catch(this.#world.fail);
  }

  async #keep(machine: Machine, id: LeaseId): Promise<void> {
    const world = this.#world;
    for (let renewals = 0; renewals < RENEWALS_MAX && machine.serving; renewals++) {
      const sentMs = world.clock.nowMs();
      const wasDeposed =
        machine.serving.consensus.node.isLeader && machine !== this.#cluster.leader;
      const ttlSeconds = await renew(machine, id);
      if (ttlSeconds === 0) return;
      this.#held.set(id, sentMs + ttlSeconds * 1_000);
      world.reach(wasDeposed ? "lease renewed by a deposed leader" : "lease renewed");
      // A holder that renewed at the next leader would hide an extension that is too short.
      if (!wasDeposed && world.clock.nowMs() - sentMs > RENEW_EVERY_MS) return;
      await pause(world.clock, RENEW_EVERY_MS);
      if (wasDeposed && !machine.serving?.consensus.node.isLeader) return;
    }
  }

  /** Waits until a member that had the lease no longer has it. */
  async #watch(id: LeaseId): Promise<void> {
    const world = this.#world;
    const had = new Set<object>();
    for (let isRevoked = false; !isRevoked; await pause(world.clock, 50)) {
      for (const { serving } of this.#cluster.serving) {
        const { lessor } = serving!.store;
        if (lessor.has(id)) had.add(lessor);
        else isRevoked ||= had.has(lessor);
      }
    }
    const earlyMs = (this.#held.get(id) ?? 0) - world.clock.nowMs();
    if (earlyMs > 0) throw new Error(`lease ${id} was revoked ${Math.round(earlyMs)} ms early`);
    world.reach("lease expired");
  }
}

/** One keep-alive. @returns the TTL in seconds; 0 if the lease is gone or the call has failed */
export function renew(machine: Machine, ID: LeaseId): Promise<number> {
  return new Promise((resolve) => {
    let isEnded = false;
    const end = () => {
      isEnded = true;
      resolve(0);
    };
    const stream = machine
      .serving!.inProcess.connect(() => {})
      .open({
        path: "/etcdserverpb.Lease/LeaseKeepAlive",
        metadata: {},
        leftMs: Number.POSITIVE_INFINITY,
        isBidirectional: true,
        get isEnded() {
          return isEnded;
        },
        onMetadata: undefined,
        drained() {},
        accepts: () => true,
        deliver(message) {
          resolve(LeaseKeepAliveResponse.decode(message).TTL);
          return true;
        },
        finish: end,
        fail: end,
      });
    stream.sendRequest(LeaseKeepAliveRequest.encode({ ID }).finish());
    stream.endRequests();
  });
}
