import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { JobSemaphore } from "./job-semaphore.js";

const JOB_MS = 100;

function roomOf(places: number) {
  const clock = new SimulatedClock();
  const sleep = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
  return { clock, sleep, room: new JobSemaphore(places) };
}

test.each([
  [-1, [0, 1, 2, 3, 4, 5, 6]],
  [1, [0, 2, 6, 3, 5, 4]],
])("if waiter %i gives up, the order is %j, and afterwards as before", async (gone, expected) => {
  const { clock, sleep, room } = roomOf(1);
  const order: number[] = [];
  const ask = (count: number) =>
    Array.from({ length: count }, (_, i) => {
      const waiter = { cancelled: false };
      void room.run(() => sleep(JOB_MS).then(() => order.push(i)), waiter);
      return waiter;
    });
  Object.assign(ask(7)[gone] ?? {}, { cancelled: true });
  await clock.run(10 * JOB_MS);
  ask(4);
  await clock.run(10 * JOB_MS);
  expect(order).toEqual([...expected, 0, 1, 2, 3]);
});

test("clients that retry after their deadline are all served in the end", async () => {
  const { clock, sleep, room } = roomOf(2);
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
    void room.run(job, waiter);
  };
  for (let i = 0; i < clients; i++) clock.after((i * deadlineMs) / clients, ask);
  await clock.run(clients * JOB_MS);
  expect(served).toBe(clients);
});

test("a job that fails frees its place", async () => {
  const { room } = roomOf(1);
  const failing = room.run(() => Promise.reject(new Error("failed")));
  const next = room.run(async () => "done");
  await expect(failing).rejects.toThrow("failed");
  expect(await next).toBe("done");
});
