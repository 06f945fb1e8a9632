import { open, readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { eventually, kvorumOn, TestCluster } from "../support/cluster.ts";
import { STEADY_LEADER } from "../support/cluster-leader.ts";
import { kv, put, range } from "../support/rpc.ts";
import { takenInTurn } from "../support/turns.ts";

/** A leader whose files are damaged while it runs, in a record that no request needs. */

const PUTS = 60;
const MARK = "the value that is damaged";

/** Changes a byte of each copy of the mark in the engine's files. @returns how many there were */
async function damageMark(dataDir: string): Promise<number> {
  const directory = join(dataDir, "member", "db");
  let count = 0;
  for (const name of await readdir(directory)) {
    const bytes = await readFile(join(directory, name));
    for (let at = bytes.indexOf(MARK); at >= 0; at = bytes.indexOf(MARK, at + 1), count++) {
      const file = await open(join(directory, name), "r+");
      await file.write("T", at);
      await file.close();
    }
  }
  return count;
}

test.each(takenInTurn(["lmdb", "sqlite"]))(
  "a leader on %s that can't send its store lets another member do so",
  async (engine) => {
    const cluster = await TestCluster.start({
      programs: Array(3).fill(kvorumOn(engine)),
      // With repairs, the leader would soon exit.
      args: ["--snapshot-count=20", "--snapshot-catchup-entries=1", STEADY_LEADER],
    });
    try {
      const follower = await cluster.follower();
      await follower.stop();
      const leader = await cluster.leader();
      const key = Buffer.from("k");
      await leader.rpc.call(kv.put, put({ key, value: Buffer.from(MARK) }));
      for (let i = 0; i < PUTS; i++) await leader.rpc.call(kv.put, put({ key: Buffer.from("n") }));
      await cluster.equalHash();
      await expect.poll(() => leader.log).toContain("saved snapshot to disk");
      expect(await damageMark(leader.spec.dataDir)).toBeGreaterThan(0);
      follower.launch();
      const value = await eventually("follower with the store", 60_000, async () => {
        const { kvs } = await follower.rpc.call(kv.range, range({ key }));
        return kvs[0]?.value;
      });
      expect(Buffer.from(value).toString()).toBe(MARK);
      expect(leader.log).toContain("this leader can't read its store");
      expect(await readdir(join(leader.spec.dataDir, "member"))).toContain("corruption");
      expect(await cluster.leader()).not.toBe(leader);
      expect(cluster.running()).toHaveLength(3);
    } finally {
      await cluster.stop("SIGKILL");
    }
  },
  120_000,
);

test("a leader whose scrub finds corruption hands over, exits, and is repaired", async () => {
  const programs = Array(3).fill(kvorumOn("lmdb"));
  const cluster = await TestCluster.start({
    programs,
    args: ["--scrub-interval=2s", "--auto-repair"],
  });
  try {
    const leader = await cluster.leader();
    const fetchText = async (path: string) => (await fetch(leader.clientUrl + path)).text();
    await leader.rpc.call(kv.put, put({ key: Buffer.from("k"), value: Buffer.from(MARK) }));
    const hash = await cluster.equalHash();
    expect(await damageMark(leader.spec.dataDir)).toBeGreaterThan(0);
    expect(await leader.exited).toBe(1);
    expect(leader.log).toMatch(/serving on.*exiting, so that the next start repairs the store/s);
    expect(await cluster.leader()).not.toBe(leader);
    leader.launch();
    await leader.serving();
    expect(await cluster.equalHash()).toBe(hash);
    expect(await fetchText("/readyz?verbose")).toMatch(/store repaired at .*wrong checksum/);
    expect(await fetchText("/metrics")).toContain("\nkvorum_store_corrupt 0\n");
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 240_000);
