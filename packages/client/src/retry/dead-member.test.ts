// The client's clock stands still in these tests, so a call that waited for a back-off would hang.
import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { expect, onTestFinished, test, vi } from "vitest";
import { Client } from "../client.ts";
import { limits } from "../limits.ts";
import {
  breakStream,
  deadEndpoint,
  type FakeHandlers,
  headerAt,
  startFakeServer,
} from "../test-support.ts";

const { RangeResponse, WatchResponse } = etcdserverpb;
const range: FakeHandlers["range"] = (_call, done) =>
  done(null, RangeResponse.create({ header: headerAt(1) }));

async function server(handlers: FakeHandlers) {
  const started = await startFakeServer(handlers);
  onTestFinished(started.stop);
  return started;
}

function clientOf(endpoints: string[]) {
  const clock = new SimulatedClock();
  const client = new Client({ endpoints, clock });
  onTestFinished(() => client.close());
  return { client, clock };
}

/** Responds to each create and renewal, and then calls `onServed`. */
function serving(onServed: (stream: Parameters<typeof breakStream>[0]) => void): FakeHandlers {
  return {
    watch(stream) {
      stream.on("error", () => undefined);
      stream.on("data", ({ requestUnion }: etcdserverpb.WatchRequest) => {
        if (requestUnion?.$case !== "createRequest") return;
        const { watchId } = requestUnion.value;
        stream.write(WatchResponse.fromPartial({ header: headerAt(1), watchId, created: true }));
        onServed(stream);
      });
    },
    leaseKeepAlive(stream) {
      stream.on("error", () => undefined);
      stream.on("data", () => {
        stream.write({ header: headerAt(1), ID: 5n, TTL: 600 });
        onServed(stream);
      });
    },
  };
}

const STREAMS = [
  ["watch", (client: Client) => client.watch("k")],
  ["keep-alive", (client: Client) => client.lease.keepAlive(5n, { ttlSeconds: 600 })],
] as const;

test.each(STREAMS)("a %s leaves each member that dies at once", async (_, begin) => {
  const served: number[] = [];
  const members = await Promise.all([0, 1, 2].map((i) => server(serving(() => served.push(i)))));
  begin(clientOf(members.map(({ endpoint }) => endpoint)).client);
  for (const count of [1, 2]) {
    await expect.poll(() => served.length).toBe(count);
    members[served.at(-1)!]!.stop();
  }
  await expect.poll(() => served.toSorted()).toEqual([0, 1, 2]);
});

test.each([1, 3])(
  "a stream that breaks again and again backs off at %i endpoints",
  async (count) => {
    const streams: Parameters<typeof breakStream>[0][] = [];
    let isBreaking = true;
    const handlers = serving((stream) => streams.push(stream) && isBreaking && breakStream(stream));
    const members = await Promise.all(Array.from({ length: count }, () => server(handlers)));
    const { client, clock } = clientOf(members.map(({ endpoint }) => endpoint));
    const waits = vi.spyOn(clock, "after");
    client.watch("k");
    await expect.poll(() => waits.mock.calls.map(([ms]) => ms)).toContain(limits.reopenWaitMs);
    expect(streams).toHaveLength(1 + count);

    // After a stream that has lasted, the next one opens at once again.
    isBreaking = false;
    clock.advance(limits.reopenWaitMs);
    await expect.poll(() => streams.length).toBe(2 + count);
    clock.advance(limits.steadyStreamMs);
    breakStream(streams.at(-1)!);
    await expect.poll(() => streams.length).toBe(3 + count);
  },
);

test.each([2, 3, 5])("concurrent reads pass over a dead one of %i endpoints", async (count) => {
  const live = await Promise.all(Array.from({ length: count - 1 }, () => server({ range })));
  const { client } = clientOf([await deadEndpoint(), ...live.map(({ endpoint }) => endpoint)]);
  for (let calls = 1; calls <= 2 * count ** 2; calls++) {
    const reads = Array.from({ length: calls }, () => client.kv.get("k"));
    await expect(Promise.all(reads)).resolves.toHaveLength(calls);
  }
});

test("a read at a sole endpoint is repeated at once if its connection breaks", async () => {
  const { endpoint, stop } = await server({ range: () => stop() });
  const { client, clock } = clientOf([endpoint]);
  const waits = vi.spyOn(clock, "after");
  const ended = client.kv.get("k", { timeoutMs: 600_000 }).catch((error) => error);
  await expect.poll(() => waits.mock.calls.length).toBeGreaterThan(0);
  clock.advance(600_000);
  // The cause is the second attempt, which has dialed anew.
  expect((await ended).cause).toMatchObject({ isUnsent: true });
});

test("a put whose member dies is not repeated, and says that it may have been applied", async () => {
  let puts = 0;
  const put = () => {
    puts++;
    for (const { stop } of members) stop();
  };
  const members = [await server({ put }), await server({ put })];
  const { client } = clientOf(members.map(({ endpoint }) => endpoint));
  await expect(client.kv.put("k", "v")).rejects.toMatchObject({
    code: "UNAVAILABLE",
    isUnsent: false,
    message: expect.stringMatching(/; the request may have been applied$/),
  });
  expect(puts).toBe(1);
});
