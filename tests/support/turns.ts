import { createHash } from "node:crypto";
import { basename } from "node:path";
import { RELEASE_SCALE, scaled } from "@kvorum/base/testing";
import { expect } from "vitest";

/**
 * The set-ups for the rounds of one scenario: engines, file systems or releases of etcd. A release's
 * check has a round on each. A run with fewer rounds takes its share of them, and the commit decides
 * which. Cases that differ in what they test must all run, and don't belong here.
 * @param least how many the scenario needs at any scale
 */
export function takenInTurn<SetUp>(setUps: readonly SetUp[], least = 1): readonly SetUp[] {
  const count = Math.max(least, Math.floor(scaled(setUps.length) / RELEASE_SCALE));
  const file = basename(expect.getState().testPath ?? "");
  // With the set-ups in the hash, a file's engine and its file system are chosen independently.
  const seed = `${process.env.KVORUM_TEST_COMMIT ?? ""} ${file} ${JSON.stringify(setUps)}`;
  const first = createHash("sha256").update(seed).digest().readUInt32BE();
  return setUps.filter((_, i) => (first + i) % setUps.length < count);
}
