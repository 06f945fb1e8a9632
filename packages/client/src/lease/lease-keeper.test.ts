import { status } from "@grpc/grpc-js";
import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { afterEach, expect, test, vi } from "vitest";
import { Client } from "../client.ts";
import { breakStream, headerAt, startFakeServer } from "../test-support.ts";

const { LeaseKeepAliveResponse } = etcdserverpb;
const closers: (() => void)[] = [];

afterEach(() => {
  for (const close of closers.splice(0)) close();
});

/** A server that renews with the TTLs given, in turn, breaks the stream at "break", or is silent. */
async function leaseServer(
  steps: readonly (number | "break" | "silence")[],
  onRenewal: (id: bigint) => void = () => {},
): Promise<string> {
  let asked = 0;
  const { endpoint, stop } = await startFakeServer({
    leaseKeepAlive: (stream) => {
      stream.on("error", () => undefined);
      stream.on("data", ({ ID }: etcdserverpb.LeaseKeepAliveRequest) => {
        onRenewal(ID);
        const step = steps[Math.min(asked++, steps.length - 1)]!;
        if (step === "break") breakStream(stream);
        else if (step !== "silence")
          stream.write(LeaseKeepAliveResponse.create({ header: headerAt(1), ID, TTL: step }));
      });
    },
  });
  closers.push(stop);
  return endpoint;
}

function client(endpoint: string, clock?: SimulatedClock): Client {
  const made = new Client({ endpoints: [endpoint], ...(clock === undefined ? {} : { clock }) });
  closers.push(() => made.close());
  return made;
}

test("a lease is renewed at a third of its TTL until the server says it is gone", async () => {
  const clock = new SimulatedClock();
  const asked: bigint[] = [];
  const { lease } = client(await leaseServer([9, 9, 9, 9, 9, 0], (id) => asked.push(id)), clock);
  // Requests on the stream keep their order, so the server has seen all before this response.
  const renewalsSent = async () => {
    await lease.keepAliveOnce(6n);
    return asked.filter((id) => id === 5n).length;
  };
  const renewals = lease.keepAlive(5n)[Symbol.asyncIterator]();
  expect((await renewals.next()).value).toMatchObject({ ID: 5n, TTL: 9 });
  clock.advance(2_999);
  expect(await renewalsSent()).toBe(1);
  clock.advance(1);
  expect(await renewalsSent()).toBe(2);
  expect((await renewals.next()).value).toMatchObject({ ID: 5n, TTL: 9 });
  clock.advance(2_999);
  expect(await renewalsSent()).toBe(2);
  clock.advance(1);
  expect((await renewals.next()).done).toBe(true);
});

test("a broken stream is opened again", async () => {
  const { lease } = client(await leaseServer(["break", 60]));
  for await (const response of lease.keepAlive(5n)) {
    expect(response.TTL).toBe(60);
    break;
  }
});

test("a lease is lost when no renewal got a response within its TTL", async () => {
  const clock = new SimulatedClock();
  const { lease } = client(await leaseServer([9, "silence"]), clock);
  const kept = lease.keepAlive(5n);
  await kept[Symbol.asyncIterator]().next();
  let isOver = false;
  void kept.ended.then(() => {
    isOver = true;
  });
  clock.advance(3_000);
  clock.advance(5_999);
  await Promise.resolve();
  expect(isOver).toBe(false);
  clock.advance(1);
  expect(await kept.ended).toBeUndefined();
});

test("one renewal of a lease that is gone fails with etcd's text", async () => {
  const { lease } = client(await leaseServer([0]));
  await expect(lease.keepAliveOnce(5n)).rejects.toMatchObject({
    code: "NOT_FOUND",
    message: "etcdserver: requested lease not found",
  });
});

test("stopping ends the iteration and the stream", async () => {
  const { lease } = client(await leaseServer([60]));
  const kept = lease.keepAlive(5n);
  for await (const response of kept) {
    expect(response.TTL).toBe(60);
    kept.stop();
  }
  expect(await kept.ended).toBeUndefined();
});

test("every keep-alive of a lease gets its renewals, which go on until the last one stops", async () => {
  const clock = new SimulatedClock();
  const { lease } = client(await leaseServer([9]), clock);
  const first = lease.keepAlive(5n);
  const second = lease.keepAlive(5n);
  const renewals = second[Symbol.asyncIterator]();
  for (const each of [first[Symbol.asyncIterator](), renewals]) {
    expect((await each.next()).value).toMatchObject({ ID: 5n, TTL: 9 });
  }
  first.stop();
  await expect(first.ended).resolves.toBeUndefined();
  const next = renewals.next();
  clock.advance(3_000);
  expect((await next).value).toMatchObject({ TTL: 9 });
});

test("a renewal without a response fails when the client is closed", async () => {
  const onRenewal = vi.fn();
  const made = client(await leaseServer(["silence"], onRenewal));
  const once = made.lease.keepAliveOnce(5n);
  await expect.poll(() => onRenewal).toHaveBeenCalled();
  made.close();
  await expect(once).rejects.toMatchObject({ code: "CLOSED" });
});

test("a lease of a known TTL is lost when its first renewal gets no response", async () => {
  const clock = new SimulatedClock();
  const { lease } = client(await leaseServer([60, "silence"]), clock);
  await lease.keepAlive(4n)[Symbol.asyncIterator]().next();
  const { ended } = lease.keepAlive(5n, { ttlSeconds: 9 });
  clock.advance(9_000);
  await expect(ended).resolves.toBeUndefined();
});

test("a lease that the user may not renew does not end the others", async () => {
  const { endpoint, stop } = await startFakeServer({
    leaseKeepAlive: (stream) => {
      stream.on("error", () => undefined);
      stream.on("data", ({ ID }: etcdserverpb.LeaseKeepAliveRequest) => {
        // A write after the error would destroy the stream before it has sent its status.
        if (stream.writableEnded) return;
        const denial = { code: status.PERMISSION_DENIED, details: "etcdserver: permission denied" };
        if (ID === 6n) stream.emit("error", denial);
        else stream.write(LeaseKeepAliveResponse.create({ header: headerAt(1), ID, TTL: 60 }));
      });
    },
  });
  closers.push(stop);
  const { lease } = client(endpoint);
  const first = lease.keepAlive(5n);
  await first[Symbol.asyncIterator]().next();
  const asked = [2n, 3n, 4n, 6n, 7n].map((id) => lease.keepAliveOnce(id));
  const outcomes = asked.map((renewal) =>
    renewal.then(
      ({ ID }) => ID,
      ({ code }) => code,
    ),
  );
  expect(await Promise.all(outcomes)).toEqual([2n, 3n, 4n, "PERMISSION_DENIED", 7n]);
  expect(await Promise.race([first.ended, "kept"])).toBe("kept");
});

test("a lease whose time is known outlives a late break before its first renewal", async () => {
  const clock = new SimulatedClock();
  const { lease } = client(await leaseServer(["break", 60]), clock);
  const first = lease.keepAlive(5n, { ttlSeconds: 60 })[Symbol.asyncIterator]().next();
  clock.advance(2_100);
  const ticking = setInterval(() => clock.advance(50), 5);
  closers.push(() => clearInterval(ticking));
  expect((await first).value).toMatchObject({ TTL: 60 });
});

/** A server that renews for 9 seconds when `before` lets it. */
async function slowServer(before: () => unknown): Promise<string> {
  const { endpoint, stop } = await startFakeServer({
    leaseKeepAlive: (stream) => {
      stream.on("error", () => undefined);
      stream.on("data", async ({ ID }: etcdserverpb.LeaseKeepAliveRequest) => {
        await before();
        stream.write(LeaseKeepAliveResponse.create({ header: headerAt(1), ID, TTL: 9 }));
      });
    },
  });
  closers.push(stop);
  return endpoint;
}

test("a first renewal arrives where every endpoint takes longer than a second", async () => {
  const clock = new SimulatedClock();
  const late = () => clock.advance(1_100);
  const made = new Client({ endpoints: [await slowServer(late), await slowServer(late)], clock });
  closers.push(() => made.close());
  expect((await made.lease.keepAliveOnce(5n)).TTL).toBe(9);
});

test("one renewal ends by its time-out or its signal", async () => {
  const { lease } = client(await leaseServer(["silence"]));
  const late = lease.keepAliveOnce(5n, { timeoutMs: 20 });
  await expect(late).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED" });
  const givenUp = lease.keepAliveOnce(5n, { signal: AbortSignal.timeout(20) });
  await expect(givenUp).rejects.toMatchObject({ code: "CANCELLED" });
});

test("a late response that a lease is gone does not end the keep-alive of its successor", async () => {
  const { lease } = client(await leaseServer([9, 0, 9]));
  const other = lease.keepAlive(4n);
  await other[Symbol.asyncIterator]().next();
  lease.keepAlive(5n).stop();
  const renewals = lease.keepAlive(5n)[Symbol.asyncIterator]();
  expect((await renewals.next()).value).toMatchObject({ ID: 5n, TTL: 9 });
});

test("a late response that a lease is gone ends only the keep-alives that asked for it", async () => {
  const { lease } = client(await leaseServer([9, 0, "silence"]));
  await lease.keepAlive(4n)[Symbol.asyncIterator]().next();
  const first = lease.keepAliveOnce(5n, { timeoutMs: 10_000 });
  lease.keepAlive(5n);
  await expect(first).rejects.toMatchObject({ code: "NOT_FOUND" });
});

test("one renewal does not take the response to a renewal sent before it", async () => {
  const { lease } = client(await leaseServer([60, 8, 9]));
  await lease.keepAlive(4n)[Symbol.asyncIterator]().next();
  lease.keepAlive(5n);
  expect((await lease.keepAliveOnce(5n)).TTL).toBe(9);
});
