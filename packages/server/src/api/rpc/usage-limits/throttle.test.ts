import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { awaitable, type RATES, Throttle, type Ticket } from "./throttle.ts";

type Maximums = Partial<Record<(typeof RATES)[number], number>>;

function ruleOf(maximums: Maximums) {
  const limits = Object.entries(maximums).map(([key, max]) => [
    key,
    { max, refusals: 0, delays: 0 },
  ]);
  return Object.fromEntries(limits);
}

function setUp(maximums: Maximums, waiting = { bytesMax: 1e9, usedBytes: 0 }) {
  const clock = new SimulatedClock();
  const throttle = new Throttle({ clock, waiting });
  const rule = ruleOf(maximums);
  throttle.follow(rule);
  /** @returns when the call passed, or why it was refused */
  const call = async (fields: Partial<Ticket>, responseBytes = 0): Promise<number | string> => {
    const ticket: Ticket = {
      call: { deadlineMs: Number.POSITIVE_INFINITY, cancelled: false },
      reads: false,
      writes: false,
      requestBytes: 0,
      prepaidBytes: 0,
      keptBytes: 0,
      estimateResponse: () => responseBytes,
      exemption: "none",
      isEnded: false,
      ...fields,
    };
    try {
      await awaitable(throttle.admit(ticket, clock.nowMs()));
      const passedMs = clock.nowMs();
      if (!ticket.reads) return passedMs;
      await new Promise<void>((done) => clock.after(1, done));
      throttle.sent(ticket, responseBytes);
      return passedMs;
    } catch (error) {
      return `${(error as Error).message} at ${clock.nowMs()}`;
    } finally {
      if (ticket.reads) throttle.ended(ticket);
    }
  };
  const all = async (calls: Promise<number | string>[]) => {
    await clock.run(4_000);
    return Promise.all(calls);
  };
  return { clock, throttle, rule, call, all };
}

const times = <Item>(count: number, make: () => Item) => Array.from({ length: count }, make);
const WRITE = { writes: true };
const READ = { reads: true };
const REFUSED = "etcdserver: too many requests at 0";

test("a second's worth passes at once, three more wait, and the rest is refused at once", async () => {
  const { call, all, rule } = setUp({ "writes-per-second": 2 });
  const passed = await all(times(11, () => call(WRITE)));
  expect(passed).toEqual([0, 0, 0, 500, 1_000, 1_500, 2_000, 2_500, REFUSED, REFUSED, REFUSED]);
  expect(rule["writes-per-second"]).toMatchObject({ delays: 5, refusals: 3 });
});

test("a request of any size passes, and only writes wait for its debt", async () => {
  const { call, all } = setUp({ "write-bytes-per-second": 1_000, "read-bytes-per-second": 1_000 });
  const hurried = { ...WRITE, call: { deadlineMs: 1_500, cancelled: false } };
  const calls = [call({ ...WRITE, requestBytes: 3_000 }), call(READ), call(hurried), call(WRITE)];
  expect(await all(calls)).toEqual([0, 0, REFUSED, 2_000]);
});

test("waiting calls are bounded in bytes, and a cancelled one is not charged", async () => {
  const { call, all } = setUp({ "writes-per-second": 1 }, { bytesMax: 200_000, usedBytes: 0 });
  const gone = { deadlineMs: Number.POSITIVE_INFINITY, cancelled: true };
  const large = { ...WRITE, requestBytes: 10_000 };
  const calls = [
    call(WRITE),
    call(WRITE),
    call({ ...large, call: gone }),
    call(large),
    call(large),
  ];
  expect(await all(calls)).toEqual([0, 0, 1_000, 1_000, REFUSED]);
});

test("concurrent long reads keep to the rate, and short ones are not held up", async () => {
  const long = setUp({ "read-bytes-per-second": 1_000_000 });
  const lists = await long.all(times(100, () => long.call(READ, 500_000)));
  // One second's worth, three more of waiting, and the read that is charged afterwards.
  expect(lists.filter((passed) => typeof passed === "number").length).toBeLessThanOrEqual(9);
  expect(lists[5]).toBeTypeOf("number");
  const short = setUp({ "read-bytes-per-second": 1_000_000 });
  const gets = await short.all(times(1_000, () => short.call(READ, 100)));
  expect(Math.max(...(gets as number[]))).toBeLessThan(10);
});

test("small reads before large ones, and reads of unknown size, don't lift the rate", async () => {
  const unknown = { ...READ, estimateResponse: () => Number.POSITIVE_INFINITY };
  for (const read of [READ, unknown]) {
    const { call, all } = setUp({ "read-bytes-per-second": 10_000_000 });
    await all(times(20, () => call(read, 100)));
    const passed = await all(times(100, () => call(read, 1_500_000)));
    expect(passed.filter((each) => typeof each === "number")).toHaveLength(27);
  }
});

test("an exempt call passes at once, and is charged", async () => {
  const { call, all } = setUp({ "writes-per-second": 1 });
  const calls = [WRITE, WRITE, { ...WRITE, exemption: "all" as const }, WRITE].map((one) =>
    call(one),
  );
  expect(await all(calls)).toEqual([0, 0, 0, 2_000]);
});

test("the waiting calls of all clients are bounded, but a small one may always wait", async () => {
  const waiting = { bytesMax: 1_000_000, usedBytes: 0 };
  const clients = times(3, () => setUp({ "writes-per-second": 1 }, waiting));
  const waits = clients.map(({ call }, i) => {
    const last = { ...WRITE, requestBytes: [997_000, 100_000, 1_000][i]! };
    return [WRITE, WRITE, last].map((one) => call(one));
  });
  const outcomes = await Promise.all(clients.map(({ all }, i) => all(waits[i]!)));
  expect(outcomes.map((each) => each[2])).toEqual([1_000, REFUSED, 1_000]);
  expect(waiting.usedBytes).toBe(0);
});

test("a changed limit holds for the calls that wait", async () => {
  const { clock, throttle, call, all } = setUp({ "writes-per-second": 1 });
  const calls = times(4, () => call(WRITE));
  await clock.run(100);
  throttle.follow(undefined);
  expect(await all(calls)).toEqual([0, 0, 100, 100]);
  throttle.follow(ruleOf({ "writes-per-second": 1 }));
  expect(await all(times(3, () => call(WRITE)))).toEqual([4_100, 4_100, 5_100]);
});
