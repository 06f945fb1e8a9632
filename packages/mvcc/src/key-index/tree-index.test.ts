import { expect, test } from "vitest";
import { RevisionSet } from "../compaction/revision-set.ts";
import { TreeIndex } from "./tree-index.ts";

const KEYS = 20_000;

test("no tombstone of a later compaction is missed while an earlier one goes on", () => {
  const index = new TreeIndex();
  let main = 1;
  for (let i = 0; i < KEYS; i++) index.put(`k${i}`, ++main, 0, 0n);
  for (let i = 0; i < KEYS; i++) index.put(`k${i}`, ++main, 0, 0n);
  // The earlier one removes most keys, so that leaves are joined.
  for (let i = 0; i < KEYS; i++) if (i % 10 !== 0) index.tombstone(`k${i}`, ++main, 0);
  const earlier = ++main;
  for (let i = 0; i < KEYS; i += 10) index.tombstone(`k${i}`, ++main, 0);
  const steps = index.compact({ at: earlier, unitsMax: KEYS, dead: new RevisionSet() });
  const keys = new Set<string>();
  for (const some of index.deadTombstones({ above: earlier, at: main + 1 })) {
    for (const { key } of some) keys.add(key);
    steps.next();
  }
  expect(keys.size).toBe(KEYS / 10);
});
