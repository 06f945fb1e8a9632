import { etcdserverpb } from "@kvorum/api";
import { callOnce } from "../load/call-once.ts";
import { connectAll } from "../load/connect-all.ts";
import type { User } from "../load/load-options.ts";
import { type ScannedRange, scanRange } from "../load/scan-records.ts";
import type { ClientConnection } from "../wire/connection.ts";

/**
 * Typed calls for workloads whose clients decide by what they read. They cost a few microseconds
 * more than an `Operation`, which is small against what such a client waits for.
 */
export class RpcClient {
  readonly connection: ClientConnection;

  constructor(connection: ClientConnection) {
    this.connection = connection;
  }

  async range(request: Partial<etcdserverpb.RangeRequest>): Promise<ScannedRange> {
    const { RangeRequest } = etcdserverpb;
    const bytes = RangeRequest.encode(RangeRequest.fromPartial(request)).finish();
    return scanRange(await this.#call("KV/Range", bytes));
  }

  async put(request: Partial<etcdserverpb.PutRequest>): Promise<etcdserverpb.PutResponse> {
    const { PutRequest, PutResponse } = etcdserverpb;
    const bytes = PutRequest.encode(PutRequest.fromPartial(request)).finish();
    return PutResponse.decode(await this.#call("KV/Put", bytes));
  }

  /** Puts if the key's mod revision is still `modRevision`; returns whether it was. */
  async compareAndPut(key: Uint8Array, modRevision: number, value: Uint8Array): Promise<boolean> {
    const put = etcdserverpb.PutRequest.fromPartial({ key, value });
    const success = [{ request: { $case: "requestPut" as const, value: put } }];
    const { Compare, TxnRequest, TxnResponse } = etcdserverpb;
    const compare = Compare.fromPartial({ key });
    compare.target = etcdserverpb.Compare_CompareTarget.MOD;
    compare.targetUnion = { $case: "modRevision", value: modRevision };
    const bytes = TxnRequest.encode({ compare: [compare], success, failure: [] }).finish();
    return TxnResponse.decode(await this.#call("KV/Txn", bytes)).succeeded;
  }

  /** @param options.physical the response waits until the past revisions are deleted */
  async compact(revision: number, { physical = true } = {}): Promise<void> {
    const { CompactionRequest } = etcdserverpb;
    const bytes = CompactionRequest.encode({ revision, physical }).finish();
    await this.#call("KV/Compact", bytes);
  }

  async defragment(): Promise<void> {
    await this.#call("Maintenance/Defragment", Buffer.alloc(0));
  }

  async grantLease(ttlSeconds: number): Promise<bigint> {
    const { LeaseGrantRequest, LeaseGrantResponse } = etcdserverpb;
    const bytes = LeaseGrantRequest.encode({ TTL: ttlSeconds, ID: 0n }).finish();
    return LeaseGrantResponse.decode(await this.#call("Lease/LeaseGrant", bytes)).ID;
  }

  async revokeLease(id: bigint): Promise<void> {
    const bytes = etcdserverpb.LeaseRevokeRequest.encode({ ID: id }).finish();
    await this.#call("Lease/LeaseRevoke", bytes);
  }

  async status(): Promise<etcdserverpb.StatusResponse> {
    const bytes = await this.#call("Maintenance/Status", Buffer.alloc(0));
    return etcdserverpb.StatusResponse.decode(bytes);
  }

  /** @returns the token */
  async authenticate(user: User): Promise<string> {
    const { AuthenticateRequest, AuthenticateResponse } = etcdserverpb;
    const bytes = AuthenticateRequest.encode(user).finish();
    return AuthenticateResponse.decode(await this.#call("Auth/Authenticate", bytes)).token;
  }

  /** The peer URLs of all members, as the one that is asked knows them. */
  async peerUrls(): Promise<string[]> {
    const bytes = await this.#call("Cluster/MemberList", Buffer.alloc(0));
    return etcdserverpb.MemberListResponse.decode(bytes).members.flatMap((one) => one.peerURLs);
  }

  #call(method: string, bytes: Uint8Array): Promise<Buffer> {
    return callOnce(this.connection, `/etcdserverpb.${method}`, Buffer.from(bytes));
  }
}

/** Gives `work` a connection of its own, and closes that afterwards. */
export async function withClient<T>(
  load: Parameters<typeof connectAll>[0],
  work: (client: RpcClient) => Promise<T>,
): Promise<T> {
  const [connection] = await connectAll(load, 1);
  return work(new RpcClient(connection!)).finally(() => connection!.close());
}
