import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runProgram, scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { kvorumctl } from "../../packages/ctl/src/ctl/kvorumctl-tool.ts";
import { run } from "../../packages/ctl/src/test-support.ts";
import { startKvorum } from "../support/processes.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const EXAMPLE = join(root, "examples/map-engine.ts");
const STRICT = ["--strict", "--module", "nodenext", "--target", "es2023", "--types", "node"];

test("the types of the example in TypeScript are right", async () => {
  const flags = ["--ignoreConfig", "--noEmit", "--erasableSyntaxOnly", ...STRICT, EXAMPLE];
  await runProgram(join(root, "node_modules/.bin/tsc"), flags, { cwd: root });
});

test("a member serves with it", async () => {
  const node = await startKvorum(EXAMPLE, { dataDir: scratchDirectory("typescript") });
  const ctl = async (...args: string[]) =>
    (await run(kvorumctl, [`--endpoints=${node.endpoint}`, "--dial-timeout=60s", ...args])).out;
  await ctl("put", "k", "v");
  expect(await ctl("get", "k")).toBe("k\nv\n");
  expect(await ctl("endpoint", "status", "--engine")).toMatch(/, map\n$/);
  await node.stop();
});
