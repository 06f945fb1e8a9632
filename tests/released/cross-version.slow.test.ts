import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Archive, openTarget } from "@kvorum/backup";
import { nodeClock } from "@kvorum/base/node";
import { runProgram, scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished } from "vitest";
import { asRoot, backupJson, type Call, enableAuth, readState } from "../support/backup.ts";
import { archived, Load, restoredState } from "../support/backup-drill.ts";
import { eventually, TestCluster } from "../support/cluster.ts";
import type { ClusterMember } from "../support/cluster-member.ts";
import { Pace } from "../support/cluster-pace.ts";
import { startEtcd } from "../support/processes.ts";
import { kv, maintenance, put, Rpc, range } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";
import { buildPreviousRelease, PREVIOUS, whyNoHistory } from "./previous-release.ts";

/** A rolling upgrade from the previous release and a downgrade, as the manual has them. */

const CURRENT = fileURLToPath(new URL("../../packages/server/bin/kvorum.js", import.meta.url));
const ENGINES = ["lmdb", "leveldb", "sqlite"];
const WITHIN_MS = 90_000;
/** A stopped member misses more entries than the leader keeps, so it needs a snapshot. */
const MISSED_WRITES = 40;
const RESTARTS_MAX = 100;
const FLAGS = ["--snapshot-count", "20", "--snapshot-catchup-entries", "10", "--bcrypt-cost", "4"];

/** Puts new keys through each member, and remembers those that were acknowledged. */
class Writers {
  readonly acknowledged: string[] = [];
  readonly #cluster: TestCluster;
  readonly #pace = new Pace(400);
  #sent = 0;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  async during(action: () => Promise<void>): Promise<void> {
    let isDone = false;
    const writers = this.#cluster.members.map((member) => this.#write(member, () => isDone));
    try {
      await action();
    } finally {
      isDone = true;
      this.#pace.wake();
      await Promise.all(writers);
    }
  }

  async untilMore(writes: number): Promise<void> {
    const count = this.acknowledged.length + writes;
    await this.#pace.hurried(() =>
      expect.poll(() => this.acknowledged.length, { timeout: WITHIN_MS }).toBeGreaterThan(count),
    );
  }

  async #write(member: ClusterMember, isDone: () => boolean): Promise<void> {
    let call: Call | undefined;
    while (!isDone()) {
      const key = `written/${this.#sent++}`;
      // Every tenth value is larger than a page of any engine.
      const value = Buffer.alloc(this.#sent % 10 === 0 ? 20_000 : 30, key);
      try {
        call ??= await asRoot(member.rpc, 5_000);
        const { header } = await call(kv.put, put({ key: Buffer.from(key), value }));
        this.acknowledged.push(`${key} ${header!.revision} ${value}`);
      } catch {
        // The member is down, or has forgotten the token. This write may or may not be made.
        call = undefined;
        await delay(100);
      }
      await this.#pace.rest();
    }
  }
}

/** The version and commit in the log of the member's last start. */
function buildOf({ log }: ClusterMember): string {
  const line = log.split("\n").find((each) => each.includes('"kvorum-version"'));
  expect(line, "the start's log line").toBeDefined();
  const fields = JSON.parse(line!);
  return `${fields["kvorum-version"]} ${fields["git-sha"]}`;
}

async function expectNothingLost(cluster: TestCluster, writers: Writers): Promise<void> {
  const written = range({ key: Buffer.from("written/"), rangeEnd: Buffer.from("written0") });
  for (const { name, rpc } of cluster.members) {
    const { kvs } = await (await asRoot(rpc))(kv.range, written);
    const found = new Set(
      kvs.map(
        ({ key, modRevision, value }) => `${Buffer.from(key)} ${modRevision} ${Buffer.from(value)}`,
      ),
    );
    const lost = writers.acknowledged.filter((write) => !found.has(write));
    expect(
      lost.map((write) => write.slice(0, 60)),
      `writes that ${name} lost`,
    ).toEqual([]);
  }
}

/** Compares HashKV, keys, leases, users and roles. A lease may expire between two reads. */
async function expectEqualMembers(cluster: TestCluster): Promise<void> {
  await eventually("equal state on all members", WITHIN_MS, async () => {
    const [first, ...others] = await Promise.all(
      cluster.members.map(async ({ rpc }) => readState(await asRoot(rpc))),
    );
    for (const other of others) {
      expect(other.hash, "HashKV").toBe(first!.hash);
      expect(other).toEqual(first);
    }
    return true;
  });
}

/** Makes the member the leader, and waits until it uploads. */
async function lead(cluster: TestCluster, member: ClusterMember): Promise<void> {
  await eventually(`lead of ${member.name}`, WITHIN_MS, async () => {
    const leader = await archived(cluster, 1);
    if (leader === member) return true;
    const { header } = await (await asRoot(member.rpc))(maintenance.status, {});
    await (await asRoot(leader.rpc))(maintenance.moveLeader, { targetID: header!.memberId });
    return undefined;
  });
}

/** The release that wrote the newest base of a backup. */
async function releaseOfBase(url: string): Promise<string> {
  const target = await openTarget(url);
  try {
    const archive = new Archive({ target, key: undefined, clock: nodeClock });
    const window = [...(await archive.windows()).keys()].at(-1)!;
    const base = (await archive.bases(window, 0)).at(-1)!;
    return (await archive.readManifest(window, base)).rules.release;
  } finally {
    target.close();
  }
}

/** A revision of a backup, as the previous release restores and serves it. */
async function restoredByPrevious(bin: string, url: string, revision: number) {
  const dataDir = join(scratchDirectory("restored"), "data");
  const args = ["backup", "restore", url, "--to-revision", `${revision}`, "--data-dir", dataDir];
  await runProgram(join(bin, "kvorumutl.cjs"), [...args, "--bump-revision=0"]);
  // A long election timeout keeps short leases from expiring before they are read.
  const options = { dataDir, args: ["--election-timeout", "50000"] };
  const node = await startEtcd(join(bin, "kvorum.cjs"), options);
  const rpc = new Rpc(node.endpoint);
  try {
    return await readState(await asRoot(rpc));
  } finally {
    rpc.close();
    await node.stop("SIGKILL");
  }
}

testUnless(whyNoHistory())(
  "three engines go to this build, back and forth again, under writes and with a backup running",
  async () => {
    const bin = await buildPreviousRelease();
    const previous = join(bin, "kvorum.cjs");
    let command = previous;
    const url = `file://${join(scratchDirectory("backup"), "archive")}`;
    const cluster = await TestCluster.start({
      programs: ENGINES.map((engine) => ({ kind: "kvorum", engine, command: () => [command] })),
      args: [...FLAGS, "--backup-url", url],
    });
    onTestFinished(() => cluster.stop("SIGKILL"));
    const previousBuild = buildOf(cluster.at(0));
    expect(previousBuild.split(" ")[0]).toBe(PREVIOUS.version);
    await enableAuth(cluster.at(0).rpc);
    await archived(cluster, 1);
    const [writers, load] = [new Writers(cluster), new Load(cluster)];

    /** Sends requests of all kinds, and checks the members. @returns a state in the backup */
    const check = async () => {
      await load.run({ states: 1 });
      await expectNothingLost(cluster, writers);
      await expectEqualMembers(cluster);
      const state = load.states.at(-1)!;
      await archived(cluster, state.revision);
      return state;
    };
    const restart = async (member: ClusterMember) => {
      await writers.untilMore(10);
      await member.stop();
      await expect.poll(() => member.log).toContain("closed etcd server");
      await writers.untilMore(MISSED_WRITES);
      member.launch();
      await member.serving();
      await writers.untilMore(10);
      // A member would repair itself after a false alarm, and pass all other checks.
      expect(member.log).not.toContain("has lost");
    };
    /** A leader that has just sent a snapshot keeps its log for a while, so this may take a few. */
    const restartBySnapshot = async (member: ClusterMember) => {
      for (let restarts = 0; restarts < RESTARTS_MAX; restarts++) {
        await restart(member);
        if (member.log.includes("applied snapshot")) return;
      }
      expect.unreachable(`${member.name} never needed a snapshot`);
    };

    const states = [await check()];
    // The leader is the member that uploads.
    const leader = await archived(cluster, 1);
    for (command of [CURRENT, previous]) {
      // It was started last, so it has sent no snapshot for which it would keep its log.
      await lead(cluster, leader);
      const release = await releaseOfBase(url);
      const order = [...cluster.members.filter((each) => each !== leader), leader];
      for (const member of order) {
        // Whoever leads while the first member returns runs the other build.
        await writers.during(() => (member === order[0] ? restartBySnapshot : restart)(member));
        states.push(await check());
        expect(buildOf(member) === previousBuild, buildOf(member)).toBe(command === previous);
      }
      // A leader of another release takes a new base.
      await expect.poll(() => releaseOfBase(url), { timeout: WITHIN_MS }).not.toBe(release);
    }

    // The previous release has committed to stores that had a digest.
    command = CURRENT;
    for (const member of cluster.members) await writers.during(() => restart(member));
    await check();

    await cluster.stopProcesses("SIGKILL");
    const verified = { problems: [], restoreAtStart: { goesAhead: true } };
    expect(await backupJson("verify", url)).toMatchObject(verified);
    expect(await backupJson("list", url)).toMatchObject({ owner: { isReleased: false } });
    // Of the previous release, of this build, and of the previous release again.
    for (const [i, engine] of ENGINES.entries()) {
      const state = states[3 * i]!;
      expect(await restoredState([url], state.revision, engine)).toEqual(state);
    }
    const upgraded = states[3]!;
    expect(await restoredByPrevious(bin, url, upgraded.revision)).toEqual(upgraded);
  },
  900_000,
);
