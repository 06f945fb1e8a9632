import { expect, test, vi } from "vitest";
import { StreamHarness } from "../testing/stream-harness.ts";

/** Watches 3,000 revisions of 2 kB, whose old values take 0.05 ms each. */
async function catchUp({ writesPerTurn }: { writesPerTurn: number }) {
  const harness = new StreamHarness();
  const { store, clock, output } = harness;
  for (let i = 0; i < 3_000; i++) store.put(i % 100 === 0 ? "rare" : "a", "v".repeat(2_000));
  vi.spyOn(store, "keyValueAt").mockImplementation(() => void clock.stall(0.05));
  for (const key of ["a", "rare"]) harness.create(key, { startRevision: 2, prevKv: true });
  const write = (turnsLeft: number) => {
    for (let i = 0; i < writesPerTurn; i++) store.put("other", "");
    if (turnsLeft > 0) clock.soon(() => write(turnsLeft - 1));
  };
  write(20);
  const reads = await harness.settle();
  const responses = output.take();
  const revisions = responses.flatMap(({ events }) => events.map(({ kv }) => kv!.modRevision));
  expect(revisions.sort((a, b) => a - b)).toEqual(Array.from({ length: 3_000 }, (_, i) => i + 2));
  const late = responses.filter(({ events }) => events[0]!.kv!.modRevision > 1_001);
  return { reads, eventsMax: Math.max(...late.map(({ events }) => events.length)) };
}

test("a slow catch-up goes on in short turns, and its watchers still share reads", async () => {
  const { reads, eventsMax } = await catchUp({ writesPerTurn: 0 });
  expect(reads).toBe(3);
  expect(eventsMax).toBeLessThan(70);
});

test("a catch-up takes long turns while much is written", async () => {
  expect((await catchUp({ writesPerTurn: 100 })).eventsMax).toBeGreaterThan(500);
});
