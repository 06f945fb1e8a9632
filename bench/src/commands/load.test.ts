import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { startServer } from "../compare/server-process.js";
import { kvorumTarget } from "../compare/target.js";
import { parseCommandLine } from "./flags.js";
import { load } from "./load.js";

it("keeps the result of each workload, from a server as its executable starts it", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-load-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const server = await startServer(await kvorumTarget("memory"), { dataDir: join(directory, "d") });
  onTestFinished(() => server.stop());
  if (process.platform === "linux") {
    expect(
      readFileSync(`/proc/${server.pid}/environ`, "latin1").includes("MALLOC_ARENA_MAX="),
    ).toBe(true);
  }
  const json = join(directory, "load.json");
  const args = "load --workloads put,range --keys 100 --seconds 0.1 --warmup 0.1".split(" ");
  expect(
    await load(parseCommandLine([...args, "--endpoint", server.endpoint, "--json", json])),
  ).toBe(0);
  const { workloads, ...last } = JSON.parse(readFileSync(json, "utf8"));
  expect(Object.keys(workloads)).toEqual(["put", "range"]);
  expect(last).toEqual(workloads.range);
});
