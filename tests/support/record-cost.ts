import { appendFileSync, readFileSync } from "node:fs";
import { afterAll, expect } from "vitest";

/**
 * A setup file that appends what each test file cost to the file that KVORUM_TEST_COSTS names, as a
 * line of JSON. It tells whether a file is slow, as tiers.ts means it. Linux only.
 */

/** Source: proc(5). Fields 14 to 17 of /proc/self/stat count in 1/100 s. */
const TICKS_PER_SECOND = 100;

/** User and system time of this process and of its children that have ended. */
function cpuSeconds(): number {
  const fromThirdField = readFileSync("/proc/self/stat", "utf8")
    .replace(/^.*\) /, "")
    .split(" ");
  const ticks = fromThirdField.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
  return ticks / TICKS_PER_SECOND;
}

const path = process.env.KVORUM_TEST_COSTS;
if (path) {
  const file = expect.getState().testPath;
  const [cpuBefore, began] = [cpuSeconds(), performance.now()];
  afterAll(() => {
    const cpu = Number((cpuSeconds() - cpuBefore).toFixed(2));
    const wall = Number(((performance.now() - began) / 1000).toFixed(2));
    appendFileSync(path, `${JSON.stringify({ file, cpu, wall })}\n`);
  });
}
