import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { createPrng } from "@kvorum/base";
import { scaled, spawnProgram, testSeed } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { expect } from "vitest";
import { diskEngines } from "../support/engines.ts";
import { ADOPT, convertToEtcd, etcdOf } from "../support/etcd-adoption.ts";
import { launchKvorum, type ServerProcess, startEtcd, startKvorum } from "../support/processes.ts";

/** Kills with real engines and the real etcd. */

const UTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumutl.js", import.meta.url));
const ROUNDS = scaled(1);
const SEED = testSeed();
const ENGINES = diskEngines();
const etcd = etcdOf("3.7");

etcd.test(
  "after a kill at a random point of either direction, both servers have all data",
  async () => {
    const prng = createPrng(SEED);
    const first = await startEtcd(etcd.path);
    const { dataDir } = first;
    const member = join(dataDir, "member");
    let expected: { revision: number; hash: number } | undefined;

    /** Checks a server's data, adds to them, and kills it. */
    const visit = async (server: ServerProcess, where: string, puts = 1) => {
      const client = new Client({ endpoints: [server.endpoint] });
      const hashed = async () => {
        const { header, hash } = await client.maintenance.hashKv(0);
        return { revision: header.revision, hash };
      };
      if (expected) expect(await hashed(), `seed ${SEED}, ${where}`).toEqual(expected);
      for (let i = 0; i < puts; i++) await client.kv.put(`k${i}`, Buffer.alloc(100_000, where));
      expected = await hashed();
      client.close();
      await server.stop("SIGKILL");
    };
    const isEtcds = () => statSync(join(member, "snap", "db")).isFile();
    const hasStore = () => readdirSync(member).some((name) => name.startsWith("db"));

    /** Kills a process within `withinMs` of its first write, or at the switch if that comes first. */
    const cut = async (child: ChildProcess, hasBegun: () => boolean, withinMs: number) => {
      const [ended, wasEtcds] = [once(child, "exit"), isEtcds()];
      const isOver = () => child.exitCode !== null || isEtcds() !== wasEtcds;
      while (!isOver() && !hasBegun()) await delay(1);
      const killAtMs = performance.now() + prng.float() * withinMs;
      while (!isOver() && performance.now() < killAtMs) await delay(1);
      child.kill("SIGKILL");
      expect((await ended)[0] ?? 0).toBe(0);
    };

    await visit(first, "first", 60);
    for (let round = 0; round < ROUNDS; round++) {
      const engine = ENGINES[prng.below(ENGINES.length)]!;
      const options = { dataDir, args: [ADOPT] };
      await cut((await launchKvorum(engine, options)).process, hasStore, 1_500);
      if (isEtcds()) await visit(await startEtcd(etcd.path, { dataDir }), `round ${round}, etcd`);
      await visit(await startKvorum(engine, options), `round ${round}, ${engine}`);

      const args = ["convert", "--data-dir", dataDir, "--backend", "etcd"];
      const tool = spawnProgram(UTL, args, { stdio: ["ignore", "ignore", "inherit"] });
      await cut(tool, () => existsSync(join(member, "snap", "tmp-etcd-db")), 300);
      if (!isEtcds()) await visit(await startKvorum(engine, options), `round ${round}, not back`);
      await convertToEtcd(dataDir);
      expect(hasStore()).toBe(false);
      await visit(await startEtcd(etcd.path, { dataDir }), `round ${round}, back`);
    }
  },
  60_000 + ROUNDS * 60_000,
);
