import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { etcdserverpb } from "@kvorum/api";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { expect, it, onTestFinished, vi } from "vitest";
import { startServer } from "../../compare/servers/server-process.ts";
import { kvorumTarget } from "../../compare/servers/target.ts";
import { callOnce } from "../../load/call-once.ts";
import { connectAll } from "../../load/connect-all.ts";
import { DEFAULT_LOAD } from "../../load/load-options.ts";
import { readReport } from "../../report/read-report.ts";
import { RpcClient } from "../../workloads/rpc-client.ts";
import { runCommand } from "../run-command.ts";

async function start(env = {}) {
  const directory = scratchDirectory("load");
  const target = await kvorumTarget("memory");
  const server = await startServer(
    { ...target, env: { ...target.env, ...env } },
    { dataDir: join(directory, "d") },
  );
  onTestFinished(() => server.stop());
  const [connection] = await connectAll({ ...DEFAULT_LOAD, endpoints: [server.endpoint] }, 1);
  onTestFinished(() => connection!.close());
  const [json, html] = [join(directory, "json"), join(directory, "html")];
  const compare = async (flags: string) => {
    const printed = (["log", "error"] as const).map((to) => vi.spyOn(console, to).mockClear());
    onTestFinished(() => void vi.restoreAllMocks());
    const short = "--rounds 1 --keys 100 --warmup 0";
    const code = await runCommand(`${short} --json ${json} --html ${html} ${flags}`.split(" "));
    const screen = printed.flatMap((spy) => spy.mock.calls).join("\n");
    return { code, screen, report: readReport(json), markup: readFileSync(html, "utf8") };
  };
  return { server, compare, client: new RpcClient(connection!) };
}

it("keeps the result of each workload, from a server as its executable starts it", async () => {
  const { server, compare } = await start();
  if (process.platform === "linux") {
    expect(
      readFileSync(`/proc/${server.pid}/environ`, "latin1").includes("MALLOC_ARENA_MAX="),
    ).toBe(true);
  }
  const { code, screen, report, markup } = await compare(
    `--endpoint http://${server.endpoint}/ --workloads put,range,restart --rate 50 --seconds 0.2`,
  );
  expect(code).toBe(0);
  expect(report.runs.map(({ workload }) => workload)).toEqual(["fill", "put", "range"]);
  expect(screen).toContain("restart is left out");
  expect(markup).not.toContain("disk share it");
});

it("fails if no call falls into the measured time", async () => {
  const { server, compare } = await start();
  const { code, screen } = await compare(
    `--endpoint ${server.endpoint} --workloads put --rate 0.01 --warmup 0.1 --seconds 0.1`,
  );
  expect(code).toBe(1);
  expect(screen).toContain("put: nothing was measured");
});

it("logs in, and keeps the password out of the reports", async () => {
  const { server, compare, client } = await start({ ETCD_BCRYPT_COST: "4" });
  const { AuthUserAddRequest: Add, AuthUserGrantRoleRequest: Grant } = etcdserverpb;
  for (const [method, request] of Object.entries({
    UserAdd: Add.encode(Add.fromPartial({ name: "root", password: "made:up" })).finish(),
    UserGrantRole: Grant.encode({ user: "root", role: "root" }).finish(),
    AuthEnable: [],
  })) {
    await callOnce(client.connection, `/etcdserverpb.Auth/${method}`, Buffer.from(request));
  }
  const flags = `--endpoint ${server.endpoint} --workloads range --rate 50 --seconds 0.2`;
  await expect(compare(flags)).rejects.toThrow("log in with --user");
  await expect(compare(`${flags} --user root:wrong`)).rejects.toThrow("authentication failed");
  const result = await compare(`${flags} --user root:made:up`);
  expect(result.code).toBe(0);
  expect(JSON.stringify(result)).not.toContain("made:up");
});

it("spares the past revisions and Kubernetes' keys of a store in use", async () => {
  const { server, compare, client } = await start();
  const key = Buffer.from("theirs");
  const { revision } = (await client.put({ key, value: Buffer.from("old") })).header!;
  await client.put({ key, value: Buffer.from("new") });
  const { report, screen } = await compare(`--seconds 0.05 --endpoint ${server.endpoint}`);
  expect(report.failures).toEqual([]);
  expect(report.runs.flatMap(({ result }) => Object.keys(result.errors))).toEqual([]);
  expect(screen).toContain("put-compacting is left out");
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
  const args = "--workloads put --no-fill --rate 200 --processes 2 --seconds 40".split(" ");
  const bin = fileURLToPath(new URL("../../../bin/kvorum-bench.js", import.meta.url));
  const bench = spawnProgram(process.execPath, [bin, ...args, "--endpoint", server.endpoint]);
  await vi.waitFor(async () => expect(await revision()).toBeGreaterThan(1));
  bench.kill("SIGHUP");
  // The generators hold its pipes as long as they run.
  expect(await once(bench, "close")).toEqual([130, null]);
  expect(await revision()).toBeLessThan(4000);
}, 60_000);
