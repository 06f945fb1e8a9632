import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createPrng } from "@kvorum/base";
import { runProgram, scratchDirectory } from "@kvorum/base/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { promoted } from "../support/cluster-faults.ts";
import { diskEngines } from "../support/engines.ts";
import { onceEach } from "../support/once-each.ts";
import { PowerDisk, powerFileSystems } from "../support/power-disk.ts";
import { startKvorum } from "../support/processes.ts";
import { kv, maintenance, put, Rpc } from "../support/rpc.ts";
import { takenInTurn } from "../support/turns.ts";

/** What was reported as done is there after a power loss that comes right behind the report. */

const fileSystems = takenInTurn(powerFileSystems());
const canCutPower = fileSystems.length > 0;
const needsPowerDisk = test.runIf(canCutPower);
const PUTS = 60;
const VALUE_BYTES = 100_000;
const ENGINES = process.env.KVORUM_POWER_BACKENDS?.split(",") ?? diskEngines();

function run(tool: "kvorumctl" | "kvorumutl", ...args: string[]) {
  const path = fileURLToPath(new URL(`../../packages/ctl/bin/${tool}.js`, import.meta.url));
  return runProgram(path, args);
}

const prng = createPrng(1);
const VALUES = Array.from({ length: PUTS }, () => {
  const words = new Uint32Array(VALUE_BYTES / 4).map(() => prng.below(2 ** 32));
  return Buffer.from(words.buffer);
});

/** @returns the hash of the store */
async function fill(rpc: Rpc): Promise<number> {
  for (const [i, value] of VALUES.entries()) {
    await rpc.call(kv.put, put({ key: Buffer.from(`k${i}`), value }));
  }
  return hashOf(rpc);
}

async function hashOf(rpc: Rpc): Promise<number> {
  return (await rpc.call(maintenance.hashKV, { revision: 0 })).hash;
}

/** A member that the tests only take snapshots of. It is ended with the file. */
const sourceOn = onceEach(async (engine: string) => {
  const { endpoint } = await startKvorum(engine);
  const rpc = new Rpc(endpoint);
  return { endpoint, hash: await fill(rpc).finally(() => rpc.close()) };
});

const CASES = ENGINES.flatMap((engine) =>
  (canCutPower ? fileSystems : ["ext4" as const]).map((name) => [engine, name] as const),
);

describe.each(CASES)("with %s on %s a power loss", (engine, fileSystem) => {
  function diskAt(directory: string): PowerDisk {
    const disk = new PowerDisk(directory, fileSystem);
    onTestFinished(() => disk.remove());
    return disk;
  }

  /** Starts a node, and kills it behind `use`. */
  async function withNode<Result>(
    dataDir: string,
    use: (rpc: Rpc) => Promise<Result>,
  ): Promise<Result> {
    const node = await startKvorum(engine, { dataDir });
    const rpc = new Rpc(node.endpoint);
    try {
      return await use(rpc);
    } finally {
      rpc.close();
      await node.stop("SIGKILL");
    }
  }

  needsPowerDisk("keeps a snapshot that was saved, restored and defragmented", async () => {
    const directory = scratchDirectory("power");
    const disk = diskAt(directory);
    const [file, dataDir] = [join(directory, "saved.db"), join(directory, "restored", "data")];
    const { endpoint, hash } = await sourceOn("lmdb");
    await run("kvorumctl", "--endpoints", endpoint, "snapshot", "save", file);
    disk.cutPower();
    expect(readdirSync(directory)).toContain("saved.db");

    const flags = ["--backend", engine, "--data-dir", dataDir, "--bump-revision=0"];
    await run("kvorumutl", "snapshot", "restore", file, ...flags);
    disk.cutPower();
    expect(await withNode(dataDir, hashOf), "restored").toBe(hash);

    await run("kvorumutl", "defrag", "--data-dir", dataDir);
    disk.cutPower();
    await withNode(dataDir, async (rpc) => {
      expect(await hashOf(rpc), "defragmented by the tool").toBe(hash);
      await rpc.call(maintenance.defragment, {});
    });
    disk.cutPower();
    expect(await withNode(dataDir, hashOf), "defragmented by the member").toBe(hash);
  });

  // Some engines send their files to their like; records come from any other.
  for (const from of new Set([engine, "lmdb"])) {
    needsPowerDisk(`keeps the store that a leader on ${from} has sent`, async () => {
      const cluster = await TestCluster.start({
        programs: [kvorumOn(from)],
        args: ["--snapshot-count", "20", "--snapshot-catchup-entries", "1"],
      });
      try {
        const via = cluster.at(0);
        const hash = await fill(via.rpc);
        const learner = await cluster.make(kvorumOn(engine));
        const disk = diskAt(learner.spec.dataDir);
        await cluster.admit(learner, { via, isLearner: true });
        await expect.poll(() => learner.log).toContain("applied snapshot");
        await learner.stop("SIGKILL");
        disk.cutPower();
        learner.launch();
        await promoted(learner, via);
        expect(await cluster.equalHash()).toBe(hash);
        expect(learner.log).not.toContain("applied snapshot");
      } finally {
        await cluster.stop("SIGKILL");
      }
    });
  }
});
