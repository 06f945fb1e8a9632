import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { nodeClock } from "@kvorum/base/node";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Host, startHost, stopHost } from "../compare/servers/host.ts";
import { kvorumTarget } from "../compare/servers/target.ts";
import { DEFAULT_LOAD, type LoadOptions } from "../load/load-options.ts";
import { ClientConnection } from "../wire/connection.ts";
import { RpcClient } from "../workloads/rpc-client.ts";
import { buildClient, SOURCES } from "./build-client.ts";
import { type ClientRows, clientRows } from "./client-rows.ts";
import { clientPhases } from "./phases.ts";
import { PROFILES } from "./profile.ts";

/** The Go program against a Kvorum: that it runs, counts, and finds what is wrong. */

/** More pods than a page has. */
const PODS = 600;
const PROFILE = { ...PROFILES.quick, pods: PODS, watchers: 3, ratePerSecond: 100, seconds: 0.5 };
/** Where Go has never built this, it compiles a hundred packages. */
const BUILD_MAX_MS = 600_000;

/** Why the program can't be built here without the network; undefined where it can. */
async function missing(): Promise<string | undefined> {
  const env = { ...process.env, GOPROXY: "off", GOTOOLCHAIN: "local", GOWORK: "off" };
  try {
    await promisify(execFile)("go", ["list", "-deps", "."], { cwd: SOURCES, env });
    return undefined;
  } catch (error) {
    return String(error instanceof Error ? error.message : error).slice(0, 300);
  }
}

const reason = await missing();
if (reason !== undefined) console.log(`skipped: etcd's Go client can't be built: ${reason}`);

describe.skipIf(reason !== undefined)("the load through etcd's Go client", () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-client-"));
  let host: Host;
  let client: ClientRows;
  let load: LoadOptions;

  beforeAll(async () => {
    const program = await buildClient(() => undefined);
    client = clientRows(clientPhases(PROFILE), { program, profile: PROFILE, seed: 1 });
    const target = await kvorumTarget("memory");
    host = await startHost(target, { directory, members: 1, identity: undefined });
    load = { ...DEFAULT_LOAD, endpoints: [host.members[0]!.endpoint] };
  }, BUILD_MAX_MS);

  afterAll(async () => {
    client.end();
    await stopHost(host);
    rmSync(directory, { recursive: true });
  });

  const run = (name: string) =>
    client.rows.find((row) => row.name === name)!.workload.run({ load, server: undefined });

  it("makes every phase, and each response is right", async () => {
    const counts: Record<string, number> = {};
    for (const { name } of client.rows) {
      const { errors, count, parts } = await run(name);
      expect([name, errors]).toEqual([name, {}]);
      counts[name] = count;
      const watchers = name === "steady" ? 1 : PROFILE.watchers;
      const updates = parts?.update?.count ?? count;
      if (name === "steady") expect(parts?.["client delay"]?.count).toBe(count);
      if (parts?.event) expect(parts.event.count).toBe(watchers * updates);
    }
    expect(counts).toMatchObject({ create: PODS, update: PODS, "update-watched": PODS });
    // Two pages a list, and 100 lists.
    expect(counts).toMatchObject({ list: 200, "list-stream": 100, get: 2 * PODS });
    expect(counts.steady).toBeGreaterThan(40);
    // Beside the 100 lists one message: the processor time of another list would be charged to them.
    const metrics = await (await fetch(`http://${load.endpoints[0]}/metrics`)).text();
    const sent = /^grpc_server_msg_sent_total.*"RangeStream".* (\d+)$/m.exec(metrics);
    expect(Number(sent?.[1]) % 100).toBe(1);
  });

  it("counts a value that somebody else has put", async () => {
    const [endpoint] = load.endpoints;
    const connection = await ClientConnection.connect({
      endpoint: endpoint!,
      tls: undefined,
      nowMs: nodeClock.nowMs,
    });
    const key = Buffer.from("/kvorum-bench/pods/default/pod-00000007");
    await new RpcClient(connection).put({ key, value: Buffer.from("other") });
    connection.close();
    expect((await run("get")).errors).toEqual({ "a value is not the one that was put": 2 });
  });

  it("leaves nothing behind", async () => {
    await client.clean(load);
    expect((await run("get")).errors).toEqual({ "an object is missing": 2 * PODS });
  });
});
