import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { launchKvorum, startKvorum } from "../support/processes.ts";

/** What a member shows of an engine module: its bugs, but not its secrets. */

const directory = scratchDirectory("engine-secrets");
const module = join(directory, "engine.mjs");
const api = new URL("../../packages/backends/src/engine-api.ts", import.meta.url);
writeFileSync(
  module,
  `import { defineEngine } from "${api}";
  const bug = (url) => undefined[url];
  export const engine = defineEngine({
    name: "empty",
    module: import.meta.url,
    settings: { url: "", cache: "1MB", fails: ["never", "open", "write", "later"] },
    open({ settings: { url, fails } }) {
      if (fails === "open") bug(url);
      if (fails === "later") setTimeout(bug, 100, url);
      return { get() {}, write: () => fails === "write" && bug(url), scan: () => [] };
    },
  });`,
);
const backend = `${module}?cache=8MB&url=postgres://app:made-up-word@db/kv`;
const through = ["env", "KVORUM_CONSOLE=1", "KVORUM_BANNER=1", "sh", "-c", 'exec "$0" "$@" >&2'];

test("the log, the banner and the HTTP endpoints have no secret, also of a conversion", async () => {
  const dataDir = join(directory, "data");
  const node = await startKvorum(backend, { dataDir, through });
  await expect.poll(node.log).toContain(`engine     ${module}?cache=8MB&url=(hidden)\n`);
  for (const path of ["debug/vars", "metrics"]) {
    const body = await (await fetch(`http://${node.endpoint}/${path}`)).text();
    expect(body).not.toContain("made-up-word");
  }
  await node.stop();
  expect(node.log()).not.toContain("made-up-word");

  const args = ["--previous-backend", backend];
  const refused = await launchKvorum("memory", { dataDir, args, through });
  expect(await refused.exited).toBe(1);
  await expect.poll(refused.log).toContain("To continue without converting");
  expect(refused.log()).not.toContain("made-up-word");
});

test.each(["open", "write", "later"])("a bug in %s is logged with its stack", async (step) => {
  const node = await launchKvorum(`${backend}&fails=${step}`, { through });
  expect(await node.exited).toBe(1);
  await expect.poll(node.log).toMatch(/"fatal".*bug [^(]*\(\S+engine\.mjs:2:/);
  expect(node.log()).toContain("(reading '(hidden)')");
  expect(node.log()).not.toContain("made-up-word");
});
