import { apiError, etcdserverpb, mvccpb } from "@kvorum/api";
import { SimulatedClock, utf8, utf8Text, type Waiter } from "@kvorum/base";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import type { PutWatch, V2Access } from "../access.ts";
import type { BatchLimits } from "../batch.ts";
import { Changes } from "../changes.ts";
import { Content, EVENTS, eventOf, INDEX } from "../records.ts";
import { Replica } from "../replica.ts";

/** A client that stays connected. */
export const CONNECTED: Waiter = { cancelled: false };

/** Members that are all one round trip apart, with a model of the v3 store. */
export class FarCluster {
  readonly clock = new SimulatedClock();
  /** The transactions that succeeded. */
  readonly written: etcdserverpb.TxnRequest[] = [];
  readonly #roundTripMs: number;
  readonly #records = new Map<string, { value: Uint8Array; modRevision: number }>();
  readonly #watches: PutWatch["take"][] = [];
  #revision = 0;

  constructor(roundTripMs: number) {
    this.#roundTripMs = roundTripMs;
  }

  /** A follower's proposals reach the log half a round trip later, and so does word of a commit. */
  member(
    role: "leader" | "follower",
    flags: Partial<BatchLimits & Pick<V2Access, "isAudited">> = {},
    capacity = { bytes: Infinity, keys: Infinity },
  ): Changes {
    const { clock } = this;
    const { txnOpsMax = 128, requestBytesMax = 1_500_000, keysBytesMax, isAudited } = flags;
    const oneWayMs = role === "leader" ? 0 : this.#roundTripMs / 2;
    const appliedMs = this.#roundTripMs + oneWayMs;
    const sleep = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
    const access = {
      txnOpsMax,
      requestBytesMax,
      isAudited,
      capacityOf: () => capacity,
      lastJump: 0,
      requestTimeoutMs: 7_000,
      memberId: role === "leader" ? 1n : 2n,
      standing: () => ({ isAuthEnabled: false, leader: 1n }),
      range: async ({ key }: { key: Uint8Array }) => ({
        header: { revision: 1 },
        kvs: this.#read(utf8Text(key)),
        more: false,
      }),
      watchPuts: ({ take }: PutWatch) => {
        this.#watches.push((value) => clock.after(appliedMs, () => take(value)));
        return new Promise(() => {});
      },
      txn: async (txn: etcdserverpb.TxnRequest, waiter?: Waiter) => {
        if (txn.success.length > txnOpsMax) throw apiError("tooManyOps");
        const { length } = etcdserverpb.TxnRequest.encode(txn).finish();
        if (length > requestBytesMax) throw apiError("requestTooLarge");
        await sleep(oneWayMs);
        if (waiter?.cancelled) throw apiError("proposalDropped");
        const response = this.#apply(txn);
        await sleep(appliedMs);
        return response;
      },
    } as unknown as V2Access;
    const options = { access, clock, logger: recordingLogger(() => {}) };
    return new Changes({ ...options, keysBytesMax, replica: new Replica(options) });
  }

  /** What a member that starts now would load. */
  load(): Content {
    const content = new Content();
    for (const key of [...this.#records.keys()].sort()) {
      content.add(mvccpb.KeyValue.create({ key: utf8(key), ...this.#records.get(key)! }));
    }
    return content;
  }

  /** The indexes of the events that are stored, in ascending order. */
  storedEvents(): number[] {
    return [...this.#records]
      .flatMap(([key, { value }]) =>
        key.startsWith(EVENTS) ? eventOf(value)!.node.modifiedIndex! : [],
      )
      .sort((a, b) => a - b);
  }

  #read(key: string) {
    return this.#records.has(key) ? [this.#records.get(key)] : [];
  }

  #apply(txn: etcdserverpb.TxnRequest) {
    const index = this.#records.get(INDEX)?.value ?? utf8("0");
    const expected = txn.compare[0]!.targetUnion!;
    const succeeded =
      utf8Text(index) === (expected.$case === "value" ? utf8Text(expected.value) : "0");
    if (succeeded) this.written.push(txn);
    const modRevision = ++this.#revision;
    const responses = (succeeded ? txn.success : txn.failure).map(({ request }) => {
      if (request === undefined || request.$case === "requestTxn") return {};
      const key = utf8Text(request.value.key);
      if (request.$case === "requestDeleteRange") {
        const end = utf8Text(request.value.rangeEnd) || `${key}\0`;
        for (const each of this.#records.keys()) {
          if (key <= each && each < end) this.#records.delete(each);
        }
      }
      if (request.$case === "requestPut") {
        const { value } = request.value;
        this.#records.set(key, { value, modRevision });
        if (key.startsWith(EVENTS)) for (const take of this.#watches) take(value);
      }
      return request.$case === "requestRange"
        ? { response: { $case: "responseRange", value: { kvs: this.#read(key) } } }
        : {};
    });
    return { succeeded, responses };
  }
}
