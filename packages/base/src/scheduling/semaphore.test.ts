import { expect, test } from "vitest";
import { SimulatedClock } from "../sim/simulated-clock.ts";
import { queueTotals } from "./meters.ts";
import { Semaphore } from "./semaphore.ts";

const JOB_MS = 100;

function semaphoreOf(slots: number) {
  const clock = new SimulatedClock();
  const sleep = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
  return { clock, sleep, semaphore: new Semaphore("passwords", slots, clock) };
}

test.each([
  [-1, [0, 1, 2, 3, 4, 5, 6]],
  [1, [0, 2, 6, 3, 5, 4]],
])("if waiter %i gives up, the order is %j, and afterwards as before", async (gone, expected) => {
  const { clock, sleep, semaphore } = semaphoreOf(1);
  const order: number[] = [];
  const ask = (count: number) =>
    Array.from({ length: count }, (_, i) => {
      const waiter = { cancelled: false };
      void semaphore.run(() => sleep(JOB_MS).then(() => order.push(i)), waiter);
      return waiter;
    });
  Object.assign(ask(7)[gone] ?? {}, { cancelled: true });
  await clock.run(10 * JOB_MS);
  ask(4);
  await clock.run(10 * JOB_MS);
  expect(order).toEqual([...expected, 0, 1, 2, 3]);
});

test("clients that retry after their deadline are all served in the end", async () => {
  const { clock, sleep, semaphore } = semaphoreOf(2);
  const [clients, deadlineMs] = [200, 1_000];
  let served = 0;
  const ask = (): void => {
    const waiter = { cancelled: false };
    const timer = clock.after(deadlineMs, () => {
      waiter.cancelled = true;
      ask();
    });
    const job = async () => {
      await sleep(JOB_MS);
      if (waiter.cancelled) return;
      timer.clear();
      served++;
    };
    void semaphore.run(job, waiter);
  };
  for (let i = 0; i < clients; i++) clock.after((i * deadlineMs) / clients, ask);
  await clock.run(clients * JOB_MS);
  expect(served).toBe(clients);
});

test("a job that fails frees its slot", async () => {
  const { semaphore } = semaphoreOf(1);
  const failing = semaphore.run(() => Promise.reject(new Error("failed")));
  const next = semaphore.run(async () => "done");
  await expect(failing).rejects.toThrow("failed");
  expect(await next).toBe("done");
});

test.each([0, 1, 2])("waiter %i leaves the queue, and the others keep their order", (gone) => {
  const { semaphore } = semaphoreOf(1);
  const order: number[] = [];
  expect([semaphore.tryAcquire(), semaphore.tryAcquire()]).toEqual([true, false]);
  const leave = [0, 1, 2].map((i) => semaphore.enqueue(() => order.push(i)));
  leave[gone]!();
  expect(semaphore.queueLength).toBe(2);
  for (let i = 0; i < 3; i++) semaphore.release();
  for (const again of leave) again();
  expect(order).toEqual([0, 1, 2].filter((i) => i !== gone));
  expect([semaphore.queueLength, semaphore.free]).toEqual([0, 1]);
});

test("the metrics have the queue's length and the sum of the waits", async () => {
  const { clock, sleep, semaphore } = semaphoreOf(1);
  const before = { ...queueTotals.passwords };
  for (let i = 0; i < 3; i++) void semaphore.run(() => sleep(JOB_MS));
  expect(queueTotals.passwords.length - before.length).toBe(2);
  await clock.run(10 * JOB_MS);
  expect(queueTotals.passwords.length).toBe(before.length);
  expect(queueTotals.passwords.waitedMs - before.waitedMs).toBeCloseTo(3 * JOB_MS);
});
