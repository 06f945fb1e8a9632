import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { boundGarbage } from "./bound-garbage.ts";

test("garbage is collected when the process has most of a small memory", async () => {
  const clock = new SimulatedClock();
  const garbage = new WeakRef(Buffer.alloc(1_000_000));
  // A WeakRef keeps its target until the end of the turn.
  await nextTurn();
  // Less than any process of Node has.
  boundGarbage(clock, 1_000_000);
  clock.advance(1_000);
  expect(garbage.deref()).toBeUndefined();
});

/** Prints the code that V8 keeps of a script, or whether it takes the one that it is given. */
const KEEP = `
  import { Script } from "node:vm";
  import { boundGarbage } from "${new URL("./bound-garbage.ts", import.meta.url)}";
  const [kept] = process.argv.slice(1);
  const cachedData = kept === undefined ? undefined : Buffer.from(kept, "base64");
  const script = new Script("() => 1", { cachedData });
  boundGarbage({ nowMs: () => 0, every() {} }, 300_000_000);
  const code = script.createCachedData().toString("base64");
  process.stdout.write(kept === undefined ? code : String(script.cachedDataRejected));
`;

test("a start with little memory can use the code cache of the previous start", () => {
  const launcher = readFileSync(new URL("../../../bin/kvorum.js", import.meta.url), "utf8");
  const [, flags] = /^ {2}exec node \$threads (.*)"\$0"/m.exec(launcher)!;
  const run = (...kept: string[]): string => {
    const args = [...flags!.split(" ").filter(Boolean), "--input-type=module", "-e", KEEP, ...kept];
    return execFileSync(process.execPath, args, { encoding: "utf8" });
  };
  expect(run(run())).toBe("false");
});
