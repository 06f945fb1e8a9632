import { MemoryFileSystem, SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import type { Capacity } from "../../replication/peer/peer-host.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { PeerCapacities } from "./peer-capacities.ts";

const SPACE: Capacity = { bytes: 900, spareDiskBytes: Infinity, compactsForSpace: true };
const PEER = { id: 2n, name: "b", isLearner: false, peerUrls: [], clientUrls: ["http://b"] };

const PATH = "/capacities";

async function open(fs = new MemoryFileSystem(), warnings: string[] = []) {
  const clock = new SimulatedClock();
  const state = {
    peers: [PEER],
    told: undefined as Capacity | "untold" | undefined,
    metrics: "",
    heldBytes: 0,
  };
  const others = new PeerCapacities({
    peers: () => state.peers,
    capacityOf: async () => state.told,
    peerClient: { getMetrics: async () => state.metrics },
    quotaBytes: 600,
    heldBytes: () => state.heldBytes,
    spareDiskBytes: () => 1e6,
    path: PATH,
    fs,
    clock,
    logger: recordingLogger((level, message) => level === "warn" && warnings.push(message)),
    signal: new AbortController().signal,
  });
  await others.open();
  /** Changes the world, and asks a second later. */
  const after = async (changed: Partial<typeof state>) => {
    Object.assign(state, changed);
    await clock.run(1_000);
    others.refresh();
    await clock.run(0);
    await others.close();
    return others;
  };
  return after;
}

test("the default acts only while the last word of every member is the mode space", async () => {
  const after = await open();
  expect((await after({})).allCompactForSpace()).toBe(false);
  expect((await after({ told: SPACE })).allCompactForSpace()).toBe(true);
  expect((await after({ told: undefined, peers: [{ ...PEER }] })).allCompactForSpace()).toBe(true);
  const added = [PEER, { ...PEER, id: 3n }];
  expect((await after({ peers: added })).allCompactForSpace()).toBe(false);
  const told = { ...SPACE, compactsForSpace: false };
  expect((await after({ told, peers: [PEER] })).allCompactForSpace()).toBe(false);
  expect((await after({ told: "untold" })).allCompactForSpace()).toBe(false);
  expect((await after({ peers: [] })).allCompactForSpace()).toBe(true);
});

test("etcd's size in use is read each second once it nears its quota", async () => {
  const metrics = (usedBytes: number) =>
    'etcd_server_id{server_id="2"} 1\netcd_server_quota_backend_bytes 1000\n' +
    `etcd_mvcc_db_total_size_in_use_in_bytes ${usedBytes}\n`;
  const after = await open();
  expect((await after({ told: "untold", metrics: metrics(20) })).leastBytes()).toBe(490);
  expect((await after({ metrics: metrics(40), heldBytes: 10 })).leastBytes()).toBe(490);
  expect((await after({ metrics: metrics(900), heldBytes: 300 })).leastBytes()).toBe(350);
  expect((await after({ metrics: "" })).leastBytes()).toBe(300);
});

test("a member whose disk is as full as this one's does not outlast it", async () => {
  const after = await open();
  expect((await after({ told: SPACE })).fillsAsSoon(2n)).toBe(false);
  expect((await after({ told: { ...SPACE, spareDiskBytes: 2e6 } })).fillsAsSoon(2n)).toBe(true);
});

test("the last word outlasts a power loss, and is not stored again for a small change", async () => {
  const fs = new MemoryFileSystem();
  const after = await open(fs);
  for (const bytes of [Infinity, 2_000, 900, 890]) await after({ told: { ...SPACE, bytes } });
  const afterRestart = await open(fs.crash("drop"));
  const others = await afterRestart({});
  expect([others.leastBytes(), others.allCompactForSpace()]).toEqual([900, true]);
  expect((await afterRestart({ told: { ...SPACE, bytes: Infinity } })).leastBytes()).toBe(Infinity);
});

test.each(["", "{}", "[null]", '[["x",900,true]]', '[["2",0,true]]', '[["2",900]]'])(
  "the file '%s' is reported and replaced",
  async (text) => {
    const fs = new MemoryFileSystem();
    await fs.writeFile(PATH, Buffer.from(text));
    const warnings: string[] = [];
    const after = await open(fs, warnings);
    expect((await after({})).leastBytes()).toBe(Infinity);
    await after({ told: SPACE });
    expect(warnings).toEqual(["failed to read the other members' capacities"]);
    expect(String(await fs.readFile(PATH))).toBe('[["2",900,true]]\n');
  },
);
