import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { type Host, startHost, stopHost } from "../compare/servers/host.ts";
import { kvorumTarget } from "../compare/servers/target.ts";
import { connectAll } from "../load/connect-all.ts";
import { DEFAULT_LOAD, type LoadOptions } from "../load/load-options.ts";
import { createSource, runCount } from "../load/session.ts";
import { findWorkloads } from "./catalogue.ts";
import { runWorkload, shareOf } from "./generators/run-metered.ts";
import { Deletes } from "./kv/deletes.ts";
import { fill } from "./kv/fill.ts";
import { chooserOf } from "./kv/mix.ts";
import { RpcClient } from "./rpc-client.ts";

/** Every workload that a short run can make, against a real node: no response may be wrong. */
let host: Host;
const directory = mkdtempSync(join(tmpdir(), "kvorum-workloads-"));

beforeAll(async () => {
  host = await startHost(await kvorumTarget("memory"), {
    directory,
    members: 1,
    identity: undefined,
  });
  await fill(load());
});

afterAll(async () => {
  await stopHost(host);
  rmSync(directory, { recursive: true, force: true });
});

function load(overrides: Partial<LoadOptions> = {}): LoadOptions {
  return {
    ...DEFAULT_LOAD,
    endpoints: [host.members[0]!.endpoint],
    connections: 3,
    streams: 5,
    keyCount: 2000,
    warmupSeconds: 0.1,
    seconds: 0.4,
    ...overrides,
  };
}

/** These wait for their first calls however late those end, so they need hardly any time. */
const CLOSED_LOOPS = /^(put$|put-alone|range|mixed|txn|ycsb)/;
const BRIEF = { warmupSeconds: 0.02, seconds: 0.1 };

describe("against a node", () => {
  it.each([
    "put",
    "range",
    "range-serializable",
    "mixed",
    "txn-put",
    "txn-mixed",
    "put-alone",
    "range-10",
    "range-100k",
    "range-stream",
    "range-keys-only",
    "range-count",
    "watch-latency",
    "watch-slow",
    "lease-keepalive",
    "lock-contention",
    "put-compacting",
    "put-defragmenting",
    "snapshot-save",
    "list",
    "ycsb-a",
    "ycsb-b",
    "ycsb-c",
    "ycsb-d",
    "ycsb-e",
    "ycsb-f",
  ])("%s", async (name) => {
    const [workload] = findWorkloads([name]);
    // This workload closes its streams at the end, without waiting for late responses.
    const options = load(
      name === "lease-keepalive" ? { seconds: 3 } : CLOSED_LOOPS.test(name) ? BRIEF : {},
    );
    const result = await runWorkload(workload!, { load: options, server: undefined });
    expect(result.errors).toEqual({});
    // The total counts the warm-up too, and what came late on a busy machine.
    expect(result.total).toBeGreaterThan(0);
  });

  it("counts the writes of both halves of a disturbed load", async () => {
    const [workload] = findWorkloads(["put-compacting"]);
    const [connection] = await connectAll(load(), 1);
    onTestFinished(() => connection!.close());
    const revision = async () => (await new RpcClient(connection!).status()).header!.revision;
    const before = await revision();
    const { writes } = await runWorkload(workload!, { load: load(), server: undefined });
    expect(writes).toBe((await revision()) - before);
  });

  it("counts a read-modify-write as one call that makes one revision", async () => {
    const [connection] = await connectAll(load(), 1);
    onTestFinished(() => connection!.close());
    const revision = async () => (await new RpcClient(connection!).status()).header!.revision;
    const before = await revision();
    const choose = chooserOf({ "read-modify-write": 1 }, createSource(load()));
    const { total, errors } = await runCount(load(), choose, 300);
    expect([total, (await revision()) - before, errors]).toEqual([300, 300, {}]);
  });

  it.each([
    ["put:40+delete:10+range:50", { distribution: "zipfian" }],
    ["delete:30+txn:10+list:1+scan:5+range-serializable:20", { distribution: "sequential" }],
    ["insert:5+delete:5+read-modify-write:20+range-10:20", { distribution: "latest" }],
    ["delete:1+range:1", { ratePerSecond: 2000 }],
  ] as const)("%s deletes, and leaves every key behind", async (name, options) => {
    const [mix, count] = findWorkloads([name, "range-count"]);
    const result = await runWorkload(mix!, { load: load(options), server: undefined });
    expect(result.errors).toEqual({});
    expect(result.figures.deleteShare).toBeGreaterThan(0);
    const after = await runWorkload(count!, { load: load({ seconds: 0.05 }), server: undefined });
    expect(after.errors).toEqual({});
  });

  it("counts the keys after a mix with deletes", async () => {
    const unfilled = load({ keyCount: 1_000_000 });
    const errors = await new Deletes(createSource(unfilled)).restore(unfilled);
    expect(Object.keys(errors).join()).toContain("a wrong number of keys");
  });

  it("lock-contention runs again on the same server", async () => {
    const [workload] = findWorkloads(["lock-contention"]);
    for (let run = 0; run < 2; run++) {
      const result = await runWorkload(workload!, { load: load(), server: undefined });
      expect(result.total).toBeGreaterThan(0);
    }
  });

  it.each(["put", "watch-1k"])("splits %s over processes", async (name) => {
    const [workload] = findWorkloads([name]);
    // Long enough for a process that starts late on a busy machine to count some calls.
    const split = load({ processes: 2, ratePerSecond: 500, seconds: 2 });
    const context = { load: split, server: undefined };
    const result = await runWorkload(workload!, context);
    expect(result.errors).toEqual({});
    expect(result.total).toBeGreaterThan(0);
    if (name === "watch-1k") expect(result.count).toBe(1000 * 1000);
  });

  it.each([1, 2])("tells once that all connections stand: %d processes", async (processes) => {
    const [workload] = findWorkloads(["range"]);
    let connected = 0;
    const onConnected = () => connected++;
    const short = load({ processes, seconds: 0.1 });
    await runWorkload(workload!, { load: short, server: undefined, onConnected });
    expect(connected).toBe(1);
  });

  it("counts what a server refuses, and not as an operation", async () => {
    const [workload] = findWorkloads(["range"]);
    const context = { load: load({ keyCount: 1_000_000 }), server: undefined };
    const result = await runWorkload(workload!, context);
    expect(Object.keys(result.errors)).toEqual(["a range's response counts 0 keys"]);
    expect(result.count).toBeLessThan(result.errors["a range's response counts 0 keys"]!);
  });
});

it("shares connections, rate and seeds among processes", () => {
  const whole = load({ processes: 3, connections: 20, ratePerSecond: 900, seed: 7 });
  const shares = [0, 1, 2].map((i) => shareOf(whole, i));
  expect(shares.map((share) => share.connections)).toEqual([7, 7, 6]);
  expect(shares.map((share) => share.ratePerSecond)).toEqual([300, 300, 300]);
  expect(shares.map((share) => share.seed)).toEqual([7, 8, 9]);
});
