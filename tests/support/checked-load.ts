import { isDeepStrictEqual } from "node:util";
import { type ServiceError, status } from "@grpc/grpc-js";
import { apiErrorText, etcdserverpb } from "@kvorum/api";
import type { Prng } from "@kvorum/base";
import { expect } from "vitest";
import { eventually } from "./cluster.ts";
import { sleep } from "./cluster-load.ts";
import type { ClusterMember } from "./cluster-member.ts";
import { plain } from "./compare-responses.ts";
import { METHODS, type RandomOp, RandomOps } from "./random-ops.ts";
import { kv, put, type Rpc, range } from "./rpc.ts";

type RangeRequest = etcdserverpb.RangeRequest;
type Listed = Pick<etcdserverpb.RangeResponse, "kvs"> & Partial<etcdserverpb.RangeResponse>;

/** An operation of a transaction, or one by itself, with its response. */
interface Step {
  readonly request: etcdserverpb.RequestOp["request"];
  readonly response: etcdserverpb.ResponseOp["response"];
}

export const KEYS = 2_000;
const VALUE_BYTES_MAX = 3_000;
const BULK_PUTS_MAX = 120;
const CLIENTS = 6;
const PAUSE_MS = 10;
/** A client's pause between requests while nobody waits for responses, as when a member starts. */
const REST_MS = 600;
/** A client then goes on with another request; no test fails by it. */
const ATTEMPT_TIMEOUT_MS = 10_000;
const PROGRESS_WITHIN_MS = 120_000;
const AWAY = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED];
/** Refusals that random requests may get; the differential test checks that they are right. */
const REFUSALS = [
  status.INVALID_ARGUMENT,
  status.NOT_FOUND,
  status.FAILED_PRECONDITION,
  status.OUT_OF_RANGE,
  status.UNIMPLEMENTED,
];

/** Whether a call has failed for want of its member or of a leader, also of one that hands over. */
export function isAway(error: unknown): boolean {
  const { code, details } = error as ServiceError;
  return AWAY.includes(code) || details === apiErrorText("proposalDropped");
}

/**
 * Random requests of several clients at once. What a response lists is asked of the reference, too,
 * at the revision that the response names.
 */
export class CheckedLoad {
  readonly #members: readonly ClusterMember[];
  readonly #reference: ClusterMember;
  readonly #prng: Prng;
  readonly #ops: RandomOps;
  #clients: Promise<void>[] = [];
  #isStopped = true;
  /**
   * Until so many responses have come nobody rests: more than are waited for, so that a kill meets
   * work.
   */
  #goal = 0;
  #failure: unknown;
  /** Revisions for which one was asked. */
  readonly compactions = new Set<number>();
  responses = 0;
  /** Lists that were equal to those of the reference. */
  compared = 0;

  constructor(members: readonly ClusterMember[], reference: ClusterMember, prng: Prng) {
    this.#members = members;
    this.#reference = reference;
    this.#prng = prng;
    this.#ops = new RandomOps(prng, KEYS);
  }

  start(): void {
    this.#isStopped = false;
    this.#clients = Array.from({ length: CLIENTS }, () =>
      this.#run().catch((error: unknown) => {
        this.#failure ??= error;
      }),
    );
  }

  /** @throws what was wrong with a response */
  async progress(count: number): Promise<void> {
    const goal = this.responses + count;
    this.#goal = goal + count;
    await eventually(`${count} responses`, PROGRESS_WITHIN_MS, async () =>
      this.responses >= goal || this.#failure !== undefined ? true : undefined,
    );
    this.check();
  }

  /** @throws what was wrong with a response */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#clients);
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      if (this.responses >= this.#goal) await sleep(REST_MS);
      const member = this.#members[this.#prng.below(this.#members.length)]!;
      const op = this.#prng.below(12) === 0 ? this.#bulk() : this.#ops.next();
      if (op.kind === "compact") this.compactions.add(op.request.revision);
      const response = await this.#ask(member, op);
      if (response === undefined) continue;
      this.responses++;
      this.#ops.revision = Math.max(this.#ops.revision, response.header?.revision ?? 0);
      const steps = stepsOf(op, response);
      for (const [i, step] of steps.entries()) {
        const list = listOf(step, steps.slice(0, i), steps.slice(i + 1));
        if (list !== undefined) await this.#compare(member, list);
      }
    }
  }

  /** @returns undefined when it was refused, or the member is away */
  async #ask({ rpc, name }: ClusterMember, op: RandomOp): Promise<StoreResponse | undefined> {
    try {
      if (op.kind === "range" && this.#prng.below(3) === 0) {
        return await streamRange(rpc, op.request);
      }
      return await rpc.call<unknown, StoreResponse>(
        METHODS[op.kind] as never,
        op.request,
        ATTEMPT_TIMEOUT_MS,
      );
    } catch (error) {
      if (isAway(error)) await sleep(PAUSE_MS);
      if (isAway(error) || REFUSALS.includes((error as ServiceError).code)) return undefined;
      throw new Error(`${name}: ${JSON.stringify(plain(op))}`, { cause: error });
    }
  }

  async #compare({ name }: ClusterMember, { request, found }: List): Promise<void> {
    const asked = { ...request, serializable: false };
    const expected = await this.#reference.rpc
      .call(kv.range, asked, ATTEMPT_TIMEOUT_MS)
      .catch((error: ServiceError) => {
        if (isAway(error) || error.details === apiErrorText("compacted")) return undefined;
        throw error;
      });
    if (expected === undefined) return;
    const { header } = expected;
    const whole = { ...expected, ...found, header };
    if (!isDeepStrictEqual(whole, expected)) {
      expect(plain(whole), `${name}: ${JSON.stringify(plain(request))}`).toEqual(plain(expected));
    }
    this.compared++;
  }

  /** Keys side by side, some with a lease, some with long values: the others take the store down. */
  #bulk(): RandomOp {
    const prng = this.#prng;
    const first = prng.below(KEYS);
    const lease = prng.below(3) === 0 ? this.#ops.lease() : 0n;
    const bytesMax = prng.below(2) === 0 ? VALUE_BYTES_MAX : 20;
    const success = Array.from({ length: 1 + prng.below(BULK_PUTS_MAX) }, (_, i) => {
      const value = Buffer.alloc(prng.below(bytesMax), `${prng.below(1_000)}`);
      const request = put({ key: Buffer.from(`k/${first + i}`), value, lease });
      return { request: { $case: "requestPut", value: request } as const };
    });
    return { kind: "txn", request: { compare: [], success, failure: [] } };
  }
}

interface StoreResponse {
  readonly header?: etcdserverpb.ResponseHeader | undefined;
}

/** What a response has listed, and the range that must list the same. */
interface List {
  readonly request: RangeRequest;
  readonly found: Listed;
}

function stepsOf({ kind, request }: RandomOp, response: StoreResponse): Step[] {
  if (kind === "txn") return stepsOfTxn(request, response as etcdserverpb.TxnResponse);
  const name = { range: "Range", put: "Put", deleteRange: "DeleteRange" }[kind as string];
  if (name === undefined) return [];
  const step = {
    request: { $case: `request${name}`, value: request },
    response: { $case: `response${name}`, value: response },
  };
  return [step as Step];
}

function stepsOfTxn(txn: etcdserverpb.TxnRequest, txnResponse: etcdserverpb.TxnResponse): Step[] {
  return (txnResponse.succeeded ? txn.success : txn.failure).flatMap(({ request }, i) => {
    const { response } = txnResponse.responses[i]!;
    if (request?.$case !== "requestTxn") return [{ request, response }];
    return stepsOfTxn(request.value, response!.value as etcdserverpb.TxnResponse);
  });
}

/** @returns undefined for what was read between two writes of a revision, which nobody else sees */
function listOf({ request, response }: Step, before: Step[], behind: Step[]): List | undefined {
  if (request === undefined || response === undefined) return undefined;
  const revision = response.value.header?.revision ?? 0;
  if (request.$case === "requestRange") {
    if (before.some(writes) && behind.some(writes)) return undefined;
    const at = request.value.revision || revision;
    return { request: { ...request.value, revision: at }, found: response.value as Listed };
  }
  if (before.some(writes) || !writes({ request, response })) return undefined;
  if (request.$case === "requestTxn" || !request.value.prevKv) return undefined;
  const { key, rangeEnd = new Uint8Array() } = request.value as etcdserverpb.DeleteRangeRequest;
  const { prevKv } = response.value as etcdserverpb.PutResponse;
  const { prevKvs: kvs = prevKv ? [prevKv] : [] } = response.value as { prevKvs?: Listed["kvs"] };
  return { request: range({ key, rangeEnd, revision: revision - 1 }), found: { kvs } };
}

function writes({ response }: Step): boolean {
  if (response?.$case === "responseDeleteRange") return response.value.deleted > 0;
  return response?.$case === "responsePut";
}

/** The chunks of a RangeStream as one response. */
async function streamRange(rpc: Rpc, request: RangeRequest): Promise<etcdserverpb.RangeResponse> {
  const { RangeRequest, RangeStreamResponse } = etcdserverpb;
  const call = rpc.stream("/etcdserverpb.KV/RangeStream", RangeRequest, RangeStreamResponse);
  call.end(request);
  const chunks: etcdserverpb.RangeResponse[] = [];
  for await (const { rangeResponse } of call) chunks.push(rangeResponse);
  return { ...chunks.at(-1)!, kvs: chunks.flatMap(({ kvs }) => kvs) };
}
