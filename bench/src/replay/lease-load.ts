import { etcdserverpb } from "@kvorum/api";
import { BenchError } from "../bench-error.ts";
import type { Call } from "../wire/call.ts";
import type { ClientConnection } from "../wire/connection.ts";
import type { RpcClient } from "../workloads/rpc-client.ts";
import type { LeaseCalls } from "./traffic.ts";

/** No lease of a replay expires. */
export const LEASE_TTL_SECONDS = 30 * 24 * 3600;

export interface LeaseCall {
  /** Calls of one lease must keep their order. */
  readonly keys: readonly object[];
  /** @throws BenchError "CHECK" */
  run(client: RpcClient): Promise<void>;
}

const KINDS = ["grants", "renewals", "revocations"] as const;

/**
 * The lease calls between the writes of a replay. The leases that it grants and revokes have no
 * keys, since the change log already has the deletions that revocations caused.
 */
export class LeaseLoad {
  /** The leases that are renewed in turn; at least one, if there are renewals. */
  readonly renewed: bigint[] = [];
  readonly #perWrite: LeaseCalls;
  readonly #made = { grants: 0, renewals: 0, revocations: 0 };
  readonly #granted: { id: bigint }[] = [];
  readonly #idleStreams = new WeakMap<RpcClient, RenewalStream[]>();

  constructor(perWrite: LeaseCalls) {
    this.#perWrite = perWrite;
  }

  /** How many calls go with the first `writes` writes. */
  callsUpTo(writes: number): number {
    return KINDS.reduce((sum, kind) => sum + Math.floor(writes * this.#perWrite[kind]), 0);
  }

  /** The next of the calls that go with the first `writes` writes; undefined after the last. */
  next(writes: number): LeaseCall | undefined {
    const kind = KINDS.find((one) => this.#made[one] < Math.floor(writes * this.#perWrite[one]));
    if (kind === undefined) return undefined;
    const number = this.#made[kind]++;
    if (kind === "renewals") {
      const id = this.renewed[number % this.renewed.length]!;
      return { keys: [], run: (client) => this.#renew(client, id) };
    }
    if (kind === "grants") this.#granted.push({ id: 0n });
    const lease = this.#granted[number]!;
    const run = async (client: RpcClient): Promise<void> => {
      if (kind === "grants") lease.id = await client.grantLease(LEASE_TTL_SECONDS);
      else await client.revokeLease(lease.id);
    };
    return { keys: [lease], run };
  }

  /** A stream carries one renewal at a time, as that of a service with one lease does. */
  async #renew(client: RpcClient, id: bigint): Promise<void> {
    const idle = this.#idleStreams.get(client) ?? [];
    this.#idleStreams.set(client, idle);
    const stream = idle.pop() ?? new RenewalStream(client.connection);
    const { ID, TTL } = await stream.renew(id);
    idle.push(stream);
    if (ID !== id || TTL < 1) throw new BenchError("CHECK", "a lease was not renewed");
  }
}

class RenewalStream implements Call {
  readonly path = "/etcdserverpb.Lease/LeaseKeepAlive";
  readonly keepsOpen = true;
  streamId = 0;
  isIdle = false;
  readonly #connection: ClientConnection;
  #request = Buffer.alloc(0);
  #resolve!: (response: etcdserverpb.LeaseKeepAliveResponse) => void;
  #reject!: (error: BenchError) => void;

  constructor(connection: ClientConnection) {
    this.#connection = connection;
  }

  renew(id: bigint): Promise<etcdserverpb.LeaseKeepAliveResponse> {
    this.isIdle = false;
    this.#request = Buffer.from(etcdserverpb.LeaseKeepAliveRequest.encode({ ID: id }).finish());
    return new Promise((resolve, reject) => {
      [this.#resolve, this.#reject] = [resolve, reject];
      if (this.#connection.isOpen(this, this.streamId)) this.#connection.send(this, this.#request);
      else this.#connection.start(this);
      this.#connection.flushSoon();
    });
  }

  get requestBytesMax(): number {
    return this.#request.length;
  }

  write(into: Buffer, at: number): number {
    return at + this.#request.copy(into, at);
  }

  onMessage(bytes: Buffer, start: number, end: number): void {
    this.isIdle = true;
    this.#resolve(etcdserverpb.LeaseKeepAliveResponse.decode(bytes.subarray(start, end)));
  }

  onEnd(status: number, message: string): void {
    this.#reject(new BenchError("CHECK", `${this.path} ended with status ${status}: ${message}`));
  }
}
