import { createPrng } from "@kvorum/base";
import { expect, it } from "vitest";
import { Population } from "./population.ts";
import { StoredObjects } from "./stored-objects.ts";

const population = await Population.load();

it("finds an object's number in its key, and no two objects share one", () => {
  const numbers = [...Array.from({ length: 10_000 }, (_, i) => i), 2_600_000, 140_000_000];
  expect(numbers.map((number) => population.numberOf(population.keyOf(number)))).toEqual(numbers);
  expect(population.numberOf(Buffer.from("compact_rev_key"))).toBe(-1);
});

it("picks recorded pods among those that are there, and gives each version another value", () => {
  const pod = population.pick(population.pods, 100_000, createPrng(1));
  expect(pod).toBeLessThan(100_000);
  expect(`${population.keyOf(pod)}`).toMatch(/^\/registry\/pods\/default\//);
  expect(population.valueAt(pod, 1).toString("latin1", 0, 4)).toBe("k8s\0");
  expect(population.valueAt(pod, 2)).not.toEqual(population.valueAt(pod, 1));
  expect(population.pick(population.pods, population.pods[0]!, createPrng(1))).toBe(-1);
});

it("knows which objects are there, and of which a failed call left doubts", () => {
  const values = [Buffer.alloc(10), Buffer.alloc(25)];
  const small = new Population([{ name: "/registry/pods/a", values }]);
  const objects = new StoredObjects(small);
  const numbers = [objects.next(), objects.next(), objects.next()];
  expect([objects.created, objects.live, objects.inHand]).toEqual([3, 0, 3]);
  for (const [i, number] of numbers.entries()) objects.wasPut(number, 5 + i);
  expect([objects.live, objects.inHand, objects.revision]).toEqual([3, 0, 7]);
  expect(objects.take(1)).toBe(6);
  objects.wasDeleted(1, 8);
  expect(objects.take(0)).toBe(5);
  objects.wasPut(0, 9);
  expect(objects.take(2)).toBe(7);
  expect([objects.live, objects.inHand]).toEqual([2, 1]);
  expect(objects.liveBytes).toBe(2 * small.keyOf(0).length + 10 + 25);
});
