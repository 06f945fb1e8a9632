import { SimulatedClock } from "@kvorum/base";
import type { SendBufferState } from "@kvorum/grpc";
import { expect, test } from "vitest";
import { WorkQueue } from "./work-queue.ts";

const caller = (peer: object = {}) => ({ peer, cancelled: false });

/** Reads that take `ms` of processor time each. */
function serve(ms: number) {
  const clock = new SimulatedClock();
  const reads = new WorkQueue("reads", clock);
  const begun: string[] = [];
  const ask = (name: string, call = caller(), sendBuffer?: SendBufferState) => {
    const found = reads.run(
      call,
      () => {
        begun.push(name);
        clock.stall(ms);
        return name;
      },
      sendBuffer,
    );
    return { call, found };
  };
  return { clock, reads, begun, ask };
}

test("a turn of the event loop starts work for one time slice, and drops abandoned work", () => {
  const { clock, begun, ask } = serve(4);
  const busy = {};
  const asked = Array.from({ length: 12 }, (_, i) => ask(`busy ${i}`, caller(busy)));
  ask("calm");
  expect(begun).toEqual(["busy 0", "busy 1", "busy 2"]);
  for (const { call } of asked.slice(0, 10)) call.cancelled = true;
  clock.advance(0);
  expect(begun.slice(3)).toEqual(["calm", "busy 10", "busy 11"]);
});

test("with many jobs in flight, the next one begins when one of them ends", async () => {
  const { clock, reads, begun, ask } = serve(0);
  const ends: (() => void)[] = [];
  const long = () => new Promise<void>((resolve) => ends.push(resolve));
  for (let i = 0; i < 16; i++) void reads.run(caller(), long);
  const { found } = ask("next");
  await clock.run(10);
  expect(begun).toEqual([]);
  ends[5]!();
  await clock.run(10);
  expect(await found).toBe("next");
});

test("the error of a read reaches its caller", async () => {
  const { clock, reads, ask } = serve(20);
  ask("long");
  const failing = reads.run(caller(), () => {
    throw new Error("compacted");
  });
  clock.advance(0);
  await expect(failing).rejects.toThrow("compacted");
});

test("a client without budget for responses is skipped, and then goes on in order", () => {
  const { clock, begun, ask } = serve(0);
  const frees: (() => void)[] = [];
  const sendBuffer = { isShort: true, whenFree: (free: () => void) => void frees.push(free) };
  ask("first", caller(), sendBuffer);
  ask("other");
  clock.advance(0);
  ask("second", caller(), sendBuffer);
  clock.advance(0);
  expect([begun, frees.length]).toEqual([["other"], 1]);
  sendBuffer.isShort = false;
  frees[0]!();
  clock.advance(0);
  expect(begun).toEqual(["other", "first", "second"]);
});

test("short work passes the long work that waits for a slot", async () => {
  const { clock, reads } = serve(0);
  const ends: (() => void)[] = [];
  const calls: string[] = [];
  const ask = (name: string) =>
    reads.runShortFirst(caller(), (isTrial) => {
      calls.push(isTrial ? `${name} tried` : name);
      if (name === "short") return;
      return isTrial ? Promise.resolve() : new Promise<void>((resolve) => ends.push(resolve));
    });
  for (let i = 0; i < 16; i++) void ask("first");
  const [long, short] = [ask("long"), ask("short")];
  await clock.run(10);
  await short;
  expect(calls.slice(16)).toEqual(["long tried", "short tried"]);
  ends[5]!();
  await clock.run(10);
  expect(calls.slice(18)).toEqual(["long"]);
  ends[16]!();
  await long;
});

test("no work gets a trial slice while slots are free, even if a turn's time is spent", async () => {
  const { clock, reads } = serve(0);
  const trials: boolean[] = [];
  const work = async (isTrial: boolean) => {
    trials.push(isTrial);
    clock.stall(4);
  };
  for (let i = 0; i < 12; i++) void reads.runShortFirst(caller(), work);
  await clock.run(1_000);
  expect(trials).toEqual(Array(12).fill(false));
});

test("a client's short work is not interleaved with longer work slice by slice", async () => {
  const { clock, reads } = serve(0);
  const order: string[] = [];
  const add = (call: ReturnType<typeof caller>, name: string, ms: number) =>
    reads.runShortFirst(call, () => {
      order.push(name);
      clock.stall(ms);
    });
  const [slow, quick] = [caller(), caller()];
  for (let i = 0; i < 20; i++) void add(slow, "slow", 4);
  for (let i = 0; i < 20; i++) void add(quick, "quick", 0.25);
  await clock.run(1_000);
  expect(order).toHaveLength(40);
  expect(order.lastIndexOf("quick")).toBeLessThan(30);
});

test("among clients with short work a newcomer waits for about one slice of each", async () => {
  const { clock, reads } = serve(0);
  const order: string[] = [];
  const add = (call: ReturnType<typeof caller>, name: string) =>
    reads.runShortFirst(call, () => {
      order.push(name);
      clock.stall(0.25);
    });
  for (const busy of Array.from({ length: 20 }, () => caller())) {
    for (let i = 0; i < 30; i++) void add(busy, "busy");
  }
  void add(caller(), "new");
  const before = order.length;
  await clock.run(1_000);
  expect(order.indexOf("new") - before).toBeLessThanOrEqual(2 * 20);
});

test("work that throws uses up the turn like any other", async () => {
  const clock = new SimulatedClock();
  const turns = new WorkQueue("reads", clock);
  const call = { peer: {}, cancelled: false };
  const refused = () => {
    clock.stall(20);
    throw new Error("refused");
  };
  expect(() => turns.run(call, refused)).toThrow("refused");
  const next = turns.run(call, () => "done");
  expect(next).toBeInstanceOf(Promise);
  await clock.run(0);
  expect(await next).toBe("done");
});
