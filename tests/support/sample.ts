import { createHash } from "node:crypto";
import { basename } from "node:path";
import { expect } from "vitest";

/**
 * `npm test` and CI run a sample of each test: fewer rounds, and one engine where a scenario is
 * repeated for each. KVORUM_TEST_SAMPLE asks for one: any text, and the same text draws the same sample.
 */
const drawn = process.env.KVORUM_TEST_SAMPLE || undefined;

/** How many rounds or requests a random test makes. */
export function sampleSize(sizes: { readonly whole: number; readonly sample: number }): number {
  return drawn === undefined ? sizes.whole : sizes.sample;
}

/** All `cases` of one scenario, as its engines; in a sample `count` of them, others for each file. */
export function sampleOf<Case>(cases: readonly Case[], count = 1): readonly Case[] {
  if (drawn === undefined) return cases;
  const file = basename(expect.getState().testPath ?? "");
  // With the cases in the hash, two draws of one file (an engine, a file system) are independent.
  const seed = `${drawn} ${file} ${JSON.stringify(cases)}`;
  const first = createHash("sha256").update(seed).digest().readUInt32BE();
  const taken = cases.filter((_, i) => (first + i) % cases.length < count);
  const left = JSON.stringify(cases.filter((each) => !taken.includes(each)));
  console.log(`skipped: ${left} are not in the sample ${drawn}`);
  return taken;
}
