import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { createPrng } from "@kvorum/base";
import { scaled, scratchDirectory, spawnProgram, testSeed } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { startEmbedded } from "@kvorum/server";
import { expect, onTestFinished, test } from "vitest";
import { diskEngines } from "../support/engines.ts";
import { LoopDisk } from "../support/loop-disk.ts";
import { PowerDisk, powerFileSystems } from "../support/power-disk.ts";

/** Conversions between real engines that are cut off. */

const UTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumutl.js", import.meta.url));
const ROUNDS = scaled(1);
const SEED = testSeed();
const ENGINES = diskEngines();
const [fileSystem] = powerFileSystems();

/** @param puts values of 100 kB to write first */
async function hashAfterStart(dataDir: string, backend: string, puts = 0): Promise<number> {
  const server = await startEmbedded({ dataDir, backend });
  const client = new Client({ endpoints: server.endpoints });
  const prng = createPrng(1);
  try {
    for (let i = 0; i < puts; i++) {
      const words = new Uint32Array(25_000).map(() => prng.below(2 ** 32));
      await client.kv.put(`k${i}`, Buffer.from(words.buffer));
    }
    return (await client.maintenance.hashKv(0)).hash;
  } finally {
    client.close();
    await server.stop();
  }
}

const storesIn = (dataDir: string) =>
  readdirSync(join(dataDir, "member")).filter((name) => name.startsWith("db"));

/**
 * Converts, and kills the tool this long after it has begun to write.
 * @returns the time from then until it ended
 */
async function convert(dataDir: string, to: string, killAfterMs?: number): Promise<number> {
  const args = ["convert", "--data-dir", dataDir, "--backend", to];
  const child = spawnProgram(UTL, args, { stdio: ["ignore", "ignore", "inherit"] });
  const ended = once(child, "exit");
  while (child.exitCode === null && storesIn(dataDir).length < 2) await delay(2);
  const startMs = performance.now();
  const timer =
    killAfterMs === undefined ? undefined : setTimeout(() => child.kill("SIGKILL"), killAfterMs);
  expect([
    [0, null],
    [null, "SIGKILL"],
  ]).toContainEqual(await ended);
  clearTimeout(timer);
  return performance.now() - startMs;
}

async function cutOffRounds(
  dataDir: string,
  afterKill: (prng: ReturnType<typeof createPrng>) => void,
) {
  const prng = createPrng(SEED);
  const hash = await hashAfterStart(dataDir, "leveldb", 60);
  let engine = "lmdb";
  const wholeMs = await convert(dataDir, engine);
  for (let round = 0; round < ROUNDS; round++) {
    const others = ENGINES.filter((other) => other !== engine);
    const to = others[prng.below(others.length)]!;
    await convert(dataDir, to, prng.float() * 1.1 * wholeMs);
    afterKill(prng);
    const where = `seed ${SEED}, round ${round}: ${engine} to ${to}`;
    if (prng.below(2) === 0) engine = to;
    expect(await hashAfterStart(dataDir, engine), `${where}, started with ${engine}`).toBe(hash);
    expect(storesIn(dataDir), where).toHaveLength(1);
  }
}

const TIMEOUT_MS = 60_000 + ROUNDS * 30_000;

test(
  "after a kill at a random point, a start with either flag has all data",
  () => cutOffRounds(join(scratchDirectory("convert"), "data"), () => {}),
  TIMEOUT_MS,
);

test.runIf(fileSystem !== undefined)(
  "after a power loss, a start with either flag has all data",
  async () => {
    const directory = scratchDirectory("power");
    const disk = new PowerDisk(directory, fileSystem!);
    onTestFinished(() => disk.remove());
    await cutOffRounds(join(directory, "data"), (prng) => disk.cutPower(prng));
  },
  TIMEOUT_MS,
);

test.runIf(fileSystem !== undefined)(
  "a disk that is too small refuses the conversion",
  async () => {
    const directory = scratchDirectory("small");
    const disk = new LoopDisk(directory, fileSystem!);
    onTestFinished(() => disk.remove());
    const [dataDir, ballast] = [join(directory, "data"), join(directory, "ballast")];
    const hash = await hashAfterStart(dataDir, "lmdb", 60);
    const { bavail, bsize } = statfsSync(directory);
    execFileSync("fallocate", ["-l", String(bavail * bsize - 3e6), ballast]);
    await expect(startEmbedded({ dataDir, backend: "leveldb" })).rejects.toThrow(
      /free some space/i,
    );
    expect(storesIn(dataDir)).toEqual(["db"]);
    rmSync(ballast);
    expect(await hashAfterStart(dataDir, "leveldb")).toBe(hash);
  },
  120_000,
);
