import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const KVORUM = fileURLToPath(new URL("../../dist/bin/kvorum.cjs", import.meta.url));

/**
 * Prints, as the process ends, what V8 makes of its version and its flags. It disables the timers
 * with which the launcher sets other flags later, since a starved process would reach those.
 */
const PROBE = `data:text/javascript,
  import { cachedDataVersionTag } from "node:v8";
  globalThis.setTimeout = () => ({ unref() {} });
  process.on("exit", () => console.log("tag", cachedDataVersionTag()));`;

function tagAfter(...args: string[]): string {
  const printed = execFileSync(process.execPath, ["--import", PROBE, ...args], {
    encoding: "utf8",
  });
  return /^tag (\d+)$/m.exec(printed)![1]!;
}

test("the heap's flags hold for the event loop alone, not for threads that start later", () => {
  const flags = ["--max-semi-space-size=8", "--initial-old-space-size=128"];
  const plain = tagAfter("--eval", "0");
  expect(tagAfter(...flags, "--eval", "0")).not.toBe(plain);
  expect(tagAfter(...flags, KVORUM, "--version")).toBe(plain);
});
