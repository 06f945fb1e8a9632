import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, it, onTestFinished, vi } from "vitest";
import { startServer } from "../compare/server-process.js";
import { kvorumTarget } from "../compare/target.js";
import { connectAll } from "../load/connect-all.js";
import { DEFAULT_LOAD } from "../load/load-options.js";
import { RpcClient } from "../workloads/rpc-client.js";
import { parseCommandLine } from "./command-line.js";
import { load } from "./load.js";

async function start(env = {}) {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-load-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const target = await kvorumTarget("memory");
  const server = await startServer(
    { ...target, env: { ...target.env, ...env } },
    { dataDir: join(directory, "d") },
  );
  onTestFinished(() => server.stop());
  const [connection] = await connectAll({ ...DEFAULT_LOAD, endpoints: [server.endpoint] }, 1);
  onTestFinished(() => connection!.close());
  return { directory, server, client: new RpcClient(connection!) };
}

it("keeps the result of each workload, from a server as its executable starts it", async () => {
  const { directory, server } = await start();
  if (process.platform === "linux") {
    expect(
      readFileSync(`/proc/${server.pid}/environ`, "latin1").includes("MALLOC_ARENA_MAX="),
    ).toBe(true);
  }
  const json = join(directory, "load.json");
  const args = "load --workloads put,range --keys 100 --seconds 0.1 --warmup 0.1".split(" ");
  expect(
    await load(parseCommandLine([...args, "--endpoint", server.endpoint, "--json", json])!),
  ).toBe(0);
  const { workloads, ...last } = JSON.parse(readFileSync(json, "utf8"));
  expect(Object.keys(workloads)).toEqual(["put", "range"]);
  expect(last).toEqual(workloads.range);
});

it("spares the history and Kubernetes' keys of a store in use", async () => {
  const { server, client } = await start();
  const key = Buffer.from("theirs");
  const { revision } = (await client.put({ key, value: Buffer.from("old") })).header!;
  await client.put({ key, value: Buffer.from("new") });
  const args = "load --keys 100 --seconds 0.05 --warmup 0 --endpoint".split(" ");
  expect(await load(parseCommandLine([...args, server.endpoint])!)).toBe(0);
  expect((await client.range({ key, revision })).count).toBe(1);
  const registry = { key: Buffer.from("/registry/"), rangeEnd: Buffer.from("/registry0") };
  expect((await client.range({ ...registry, countOnly: true })).count).toBe(0);
}, 60_000);

it("starts no server by the configuration of the user's own", async () => {
  const { client } = await start({ ETCD_CONFIG_FILE: "missing.yaml" });
  expect((await client.status()).errors).toEqual([]);
});

it("leaves no generator at work when it is ended", async () => {
  const { server, client } = await start();
  const revision = async () => (await client.status()).header!.revision;
  const args = "load --workloads put --no-fill --rate 200 --processes 2 --seconds 40".split(" ");
  const bin = fileURLToPath(new URL("../../bin/kvorum-bench.js", import.meta.url));
  const bench = spawn(process.execPath, [bin, ...args, "--endpoint", server.endpoint]);
  await vi.waitFor(async () => expect(await revision()).toBeGreaterThan(1));
  bench.kill("SIGHUP");
  // The generators hold its pipes as long as they run.
  expect(await once(bench, "close")).toEqual([130, null]);
  expect(await revision()).toBeLessThan(4000);
}, 60_000);
