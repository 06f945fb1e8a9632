import { existsSync, readdirSync, readFileSync, readlinkSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import { DEFAULT_LOAD } from "../../load/load-options.ts";
import { timedResult } from "../../load/load-result.ts";
import { readMetrics } from "../../load/server-metrics.ts";
import { scratchDirectory } from "../../scratch-directory.ts";
import { saveSnapshot } from "../../snapshot/test-snapshots.ts";
import { withClient } from "../../workloads/rpc-client.ts";
import { ownServer, type Workload, type WorkloadContext } from "../../workloads/workload.ts";
import { runComparison } from "../run-comparison.ts";
import { rowAlone } from "../settings.ts";
import { findEtcds, kvorumTarget } from "./target.ts";

const ETCD = process.env.KVORUM_TEST_ETCD;

/** The TCP ports and Unix sockets on which the processes with `text` in their arguments listen. */
function listenersOf(text: string): string[] {
  const read = (path: string): string => readFileSync(path, "utf8");
  const unlessGone = (ask: () => string): string => {
    try {
      return ask();
    } catch (error) {
      if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code!)) return "";
      throw error;
    }
  };
  const inodes = readdirSync("/proc")
    .filter((pid) => /^\d+$/.test(pid))
    .filter((pid) => unlessGone(() => read(`/proc/${pid}/cmdline`)).includes(text))
    .flatMap((pid) => readdirSync(`/proc/${pid}/fd`).map((fd) => `/proc/${pid}/fd/${fd}`))
    .map((link) => /^socket:\[(\d+)/.exec(unlessGone(() => readlinkSync(link)))?.[1]);
  const rowsOf = (name: string) =>
    (unlessGone(() => read(`/proc/net/${name}`)).match(/\S.*/g) ?? []).map((row) =>
      row.split(/\s+/),
    );
  const ports = [...rowsOf("tcp"), ...rowsOf("tcp6")]
    .filter((row) => row[3] === "0A" && inodes.includes(row[9]))
    .map((row) => `127.0.0.1:${Number.parseInt(row[1]!.split(":")[1]!, 16)}`);
  const paths = rowsOf("unix").filter((row) => row[3] === "00010000" && inodes.includes(row[6]));
  return [...ports, ...paths.map((row) => row[7]!)];
}

it.for([
  { members: 1, isSecure: false },
  { members: 3, isSecure: false, roundTripMs: 2 },
  { members: 1, isSecure: true },
])("serves a snapshot only to its user: %j", async ({ members, ...options }, { skip }) => {
  skip(!existsSync("/proc/net/unix"), "only Linux lists the sockets of a process");
  using scratch = scratchDirectory(tmpdir());
  const snapshotPath = join(scratch.path, "snapshot.db");
  await saveSnapshot(snapshotPath, [{ key: "k", value: "secret" }]);
  const get = (load: Parameters<typeof withClient>[0]) =>
    withClient(load, (client) => client.range({ key: Buffer.from("k") }));
  const expectPrivate = async ({ load, server }: WorkloadContext, servers: number) => {
    expect(String((await get(load)).kvs[0]?.value)).toBe("secret");
    expect((await readMetrics(load.endpoints[0]!, load.tls))("etcd_server_has_leader")).toBe(1);
    const listeners = listenersOf(server!.dataDir.replace(/data[^/]*$/, ""));
    expect(listeners).toHaveLength(2 * servers);
    for (const address of listeners) {
      if (options.isSecure) {
        const tls = { skipVerify: true };
        await expect(get({ endpoints: [address], tls, connections: 1 })).rejects.toThrow();
        expect((await readMetrics(address, tls))("etcd_server_has_leader")).toBeUndefined();
      } else expect(address).toMatch(/localhost:\d+$/);
    }
    if (!options.isSecure) expect(statSync(dirname(load.endpoints[0]!)).mode & 0o77).toBe(0);
  };
  const inspect: Workload = {
    name: "inspect",
    title: "",
    async run(context) {
      await expectPrivate(context, members);
      if (members === 1 && !options.isSecure) {
        await ownServer(context).restart();
        const restored = await ownServer(context).restore(snapshotPath);
        await expectPrivate(context, 2).finally(restored.stop);
      }
      return timedResult([1], {});
    },
  };
  if (ETCD === undefined) console.log("skipped: etcd's part, since KVORUM_TEST_ETCD is not set");
  const targets = [...(await findEtcds(ETCD ? [ETCD] : [])), await kvorumTarget("lmdb")];
  const { runs, failures } = await runComparison({
    ...options,
    kind: "compare",
    command: "a test",
    rounds: 1,
    targets,
    snapshotPath,
    settings: [{ members, rows: [rowAlone(inspect)], interleaving: "servers" }],
    load: DEFAULT_LOAD,
    isInterrupted: () => false,
    onStep: () => undefined,
  });
  expect([failures, runs.length]).toEqual([[], targets.length]);
});
