import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { Archive } from "../archive.ts";
import type { Manifest, TimelineEnd } from "../format/headers.ts";
import { manifestName, RETIRED, windowName } from "../format/names.ts";
import { MemoryTarget } from "../target/memory-target.ts";
import { findNewest, holdsCluster } from "./find-newest.ts";

const RULES = { release: "0.7.0", minLeaseTtlSeconds: 2, persistsLeaseCheckpoints: false };

/** Timeline n begins on the nth of January, and has only bases. */
function newArchive() {
  const target = new MemoryTarget();
  const archive = new Archive({ target, key: undefined, clock: new SimulatedClock() });
  const windowOf = (day: number, first = 1) => windowName(`2027010${day}T000000Z-00000000`, first);
  const addBase = async (day: number, index: number, parent?: TimelineEnd) => {
    const window = windowOf(day);
    const mark = { index, revision: 10 * day, authRevision: 1, timeMs: Date.UTC(2027, 0, day, 12) };
    const base: Manifest = { mark, fingerprint: "", rules: RULES, parts: 0, sizeBytes: 0, parent };
    const name = manifestName(window, mark);
    await archive.create(name, archive.seal(name, base));
    return { window, index };
  };
  return { archive, windowOf, addBase };
}

test("any window is a cluster's, unless retention is removing it", async () => {
  const { archive, windowOf } = newArchive();
  await archive.writeMarker(windowOf(1), RETIRED);
  expect(await holdsCluster(archive)).toBe(false);
  await archive.writeMarker(windowOf(2), 1);
  expect(await holdsCluster(archive)).toBe(true);
  await expect(findNewest(archive, undefined)).rejects.toThrow("has no complete base");
});

test("the end of a chain is the newest, whatever the clocks said", async () => {
  const { archive, addBase } = newArchive();
  const first = await addBase(3, 5, { window: "removed-1", index: 9 });
  expect(await findNewest(archive, undefined)).toMatchObject({ end: first, revision: 30 });
  const last = await addBase(1, 3, await addBase(2, 4, first));
  expect(await findNewest(archive, undefined)).toMatchObject({ end: last, revision: 10 });
});

test("a parent that has grown leaves the choice open", async () => {
  const { archive, addBase } = newArchive();
  await addBase(2, 3, await addBase(1, 5));
  await addBase(1, 6);
  await expect(findNewest(archive, undefined)).rejects.toThrow(
    /20270101\S+ has changed since 20270102/,
  );
});

test.for(["siblings", "strangers"])("so do two timelines that are %s", async (relation) => {
  const { archive, addBase } = newArchive();
  const parent = await addBase(1, 5);
  await addBase(2, 3, parent);
  await addBase(3, 3, relation === "siblings" ? parent : undefined);
  await expect(findNewest(archive, undefined)).rejects.toThrow(
    /none of the timelines 20270102\S+, 20270103/,
  );
});

test.for<[string, number, number, boolean]>([
  ["an earlier timeline", 1, 1, false],
  ["a window that the timeline has passed", 2, 4, false],
  ["a later window", 2, 6, true],
  ["a later timeline", 3, 1, true],
])("an unfinished base of %s", async ([, day, first, isObstacle]) => {
  const { archive, addBase, windowOf } = newArchive();
  const end = await addBase(2, 5);
  await archive.writeMarker(windowOf(day, first), first);
  if (isObstacle)
    await expect(findNewest(archive, undefined)).rejects.toThrow("a cluster went on after");
  else expect(await findNewest(archive, undefined)).toMatchObject({ end });
});
