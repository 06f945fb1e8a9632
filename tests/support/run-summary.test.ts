import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";

const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));

test("a run ends with each kind of failure, after what it skipped", () => {
  const root = scratchDirectory("summary");
  const files = {
    "vitest.config.mjs": `import { RunSummary } from ${JSON.stringify(pathOf("run-summary.ts"))};
      export default { test: { globals: true, isolate: false, reporters: [new RunSummary()] } };`,
    "a.test.ts": `test("passes", () => console.log("skipped: no etcd"));
      test("fails", () => { throw new Error("two\\nlines"); });
      test.skip("waits", () => {});
      test("leaks", () => new Promise((end) => { Promise.reject(new Error("late")); setTimeout(end); }));
      describe("suite", () => { afterAll(() => { throw new Error("hook"); }); test("t", () => {}); });`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(root, name), text);
  const summary = join(root, "summary.txt");
  const run = spawnSync(pathOf("../../node_modules/.bin/vitest"), ["run"], {
    cwd: root,
    env: { PATH: process.env.PATH, KVORUM_TEST_SUMMARY: summary },
  });
  expect(run.status).toBe(1);
  expect(readFileSync(summary, "utf8").split("\n").slice(1)).toEqual([
    "  a.test.ts: 1 skipped",
    "  skipped: no etcd",
    "Failed:",
    "  a.test.ts: hook (a.test.ts:5)",
    "  a.test.ts > fails: two lines (a.test.ts:2)",
    "  unhandled in a.test.ts: late",
    "",
  ]);
});
