import { execFile } from "node:child_process";
import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { scaled, scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { diskEngines } from "../support/engines.ts";
import { takenInTurn } from "../support/turns.ts";

/** The whole command, from the package. Each engine's own test has the kit's cheaper checks. */

const root = fileURLToPath(new URL("../..", import.meta.url));
const EXAMPLES = ["./examples/bitcask-engine.mjs", "./examples/sqlite-engine.mjs"];

/** An engine on disk takes minutes. CI has its own tests of kills, power losses and full disks. */
const ENGINES =
  scaled(1) === 1 ? ["memory"] : takenInTurn([...diskEngines(), "memory", ...EXAMPLES]);

test.each(ENGINES)(
  "%s breaks no rule",
  async (engine) => {
    const scratch = scratchDirectory("check-engine");
    const args = ["check-engine", engine, "--scratch-dir", scratch, "--step-timeout", "5m"];
    const { error, output } = await new Promise<{ error: unknown; output: string }>((resolve) => {
      execFile("dist/bin/kvorumutl.cjs", args, { cwd: root }, (error, output) =>
        resolve({ error, output }),
      );
    });
    console.log(output.match(/^not checked.*/gm)?.join("\n"));
    expect(error, output).toBeNull();
    const isStrict = process.env.KVORUM_TEST_STRICT === "1";
    expect(output).toMatch(isStrict ? /^PASSED: /m : /^(PASSED|INCOMPLETE): /m);
    expect(readdirSync(scratch)).toEqual([]);
  },
  1_800_000,
);
