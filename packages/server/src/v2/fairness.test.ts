import type { etcdserverpb } from "@kvorum/api";
import { SimulatedClock, utf8, utf8Text } from "@kvorum/base";
import { expect, test } from "vitest";
import { recordingLogger } from "../observe/testing/recording-logger.js";
import type { PutWatch, V2Access } from "./access.js";
import { Changes } from "./changes.js";
import { Fairness } from "./fairness.js";
import type { KeyRequest } from "./key-request.js";
import { v2Limits } from "./limits.js";
import { EVENTS, INDEX } from "./records.js";
import { Replica } from "./replica.js";

/** Members that are all one round trip apart, with a model of the v3 store. */
class FarCluster {
  readonly clock = new SimulatedClock();
  readonly #roundTripMs: number;
  readonly #records = new Map<string, { value: Uint8Array; modRevision: number }>();
  readonly #watches: PutWatch["take"][] = [];
  #revision = 0;

  constructor(roundTripMs: number) {
    this.#roundTripMs = roundTripMs;
  }

  /** A follower's proposals reach the log half a round trip later, and so does word of a commit. */
  member(role: "leader" | "follower"): Changes {
    const { clock } = this;
    const oneWayMs = role === "leader" ? 0 : this.#roundTripMs / 2;
    const appliedMs = this.#roundTripMs + oneWayMs;
    const sleep = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
    const access = {
      requestTimeoutMs: 7_000,
      memberId: role === "leader" ? 1n : 2n,
      standing: () => ({ isAuthEnabled: false, leader: 1n }),
      range: async () => ({ header: { revision: 1 }, kvs: [], more: false }),
      watchPuts: ({ take }: PutWatch) => {
        this.#watches.push((value) => clock.after(appliedMs, () => take(value)));
        return new Promise(() => {});
      },
      txn: async (txn: etcdserverpb.TxnRequest) => {
        await sleep(oneWayMs);
        const response = this.#apply(txn);
        await sleep(appliedMs);
        return response;
      },
    } as unknown as V2Access;
    const options = { access, clock, logger: recordingLogger(() => {}) };
    return new Changes({ ...options, replica: new Replica(options) });
  }

  #apply({ compare, success, failure }: etcdserverpb.TxnRequest) {
    const index = this.#records.get(INDEX)?.value ?? utf8("0");
    const expected = compare[0]!.targetUnion!;
    const succeeded =
      utf8Text(index) === (expected.$case === "value" ? utf8Text(expected.value) : "0");
    const modRevision = ++this.#revision;
    const responses = (succeeded ? success : failure).map(({ request }) => {
      if (request === undefined || request.$case === "requestTxn") return {};
      const key = utf8Text(request.value.key);
      if (request.$case === "requestDeleteRange") this.#records.delete(key);
      if (request.$case === "requestPut") {
        const { value } = request.value;
        this.#records.set(key, { value, modRevision });
        if (key.startsWith(EVENTS)) for (const take of this.#watches) take(value);
      }
      const kvs = this.#records.has(key) ? [this.#records.get(key)] : [];
      return request.$case === "requestRange"
        ? { response: { $case: "responseRange", value: { kvs } } }
        : {};
    });
    return { succeeded, responses };
  }
}

const SET = {
  method: "PUT",
  path: "/a",
  value: "x",
  prevValue: "",
  prevIndex: 0n,
} as KeyRequest;

async function write(changes: Changes, count: number): Promise<void> {
  for (let made = 0; made < count; made++) await changes.make(SET, new AbortController());
}

test.each([100, 200, 400])("a follower %i ms from a busy leader gets its turns", async (ms) => {
  const cluster = new FarCluster(ms);
  const [leader, follower] = [cluster.member("leader"), cluster.member("follower")];
  await cluster.clock.run(0);
  const writes = Promise.allSettled([write(leader, 100), write(leader, 100), write(follower, 10)]);
  await cluster.clock.run(600_000);
  expect(await writes).toEqual(Array(3).fill({ status: "fulfilled" }));
});

test("expiry keeps pace with writers that each leave a directory behind", async () => {
  const cluster = new FarCluster(10);
  const { clock } = cluster;
  const leader = cluster.member("leader");
  await clock.run(0);
  let made = 0;
  let isOver = false;
  const writers = Array.from({ length: 8 }, async (_, writer) => {
    while (!isOver) {
      const lasting = { path: `/${writer}-${made}`, dir: true, expirationMs: clock.wallMs() + 100 };
      await leader.make({ ...SET, ...lasting }, new AbortController());
      made++;
    }
  });
  await clock.run(20_000);
  expect(leader.expired / made).toBeGreaterThan(0.9);
  isOver = true;
  await clock.run(1_000);
  await Promise.all(writers);
});

test.each([
  [1, v2Limits.yieldMinMs],
  [100, 100 * v2Limits.yieldChanges],
  [60_000, v2Limits.yieldMaxMs],
])("after a change of %i ms a member gives way for up to %i ms, once", async (tookMs, waitMs) => {
  const waits: number[] = [];
  const fairness = new Fairness({ reachedWithin: async (_, ms) => void waits.push(ms) });
  const waiting = { response: { $case: "responseRange", value: { kvs: [{ modRevision: 5 }] } } };
  for (const index of [1, 2]) {
    fairness.made({ index, tookMs }, [waiting as etcdserverpb.ResponseOp]);
    await fairness.yieldTurn();
  }
  expect(waits).toEqual([waitMs]);
});
