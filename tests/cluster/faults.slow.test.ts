import { scaled, testSeed } from "@kvorum/base/testing";
import { expect } from "vitest";
import { FAULTS } from "../support/cluster-faults.ts";
import { whyNotMixed } from "../support/etcd-release.ts";
import { matrixText, runFaultRounds } from "../support/fault-rounds.ts";
import { testUnless } from "../support/skip.ts";

/**
 * Clusters of real processes under load and faults. More rounds, and a seed that replays the draws:
 * `node scripts/faults.mjs --rounds 100 --seed 1 --backends lmdb,leveldb,sqlite`. With `etcd` among
 * these a real one is a member.
 */

const seed = testSeed();
const kinds = Object.keys(FAULTS).length;
const askedRounds = process.env.KVORUM_FAULT_ROUNDS;
/** Each kind has a round at any scale, and two in a release's check. */
const rounds = Number(askedRounds ?? kinds * Math.ceil(scaled(1) / 2));
/** The script's rounds have the machine to themselves. */
const pauseMs = askedRounds === undefined ? 500 : 0;
const engines = (process.env.KVORUM_FAULT_BACKENDS ?? "lmdb,leveldb,sqlite").split(",");
const SECONDS_PER_ROUND_MAX = 300;

const test = testUnless(engines.includes("etcd") ? whyNotMixed() : undefined);

test(
  `${rounds} faults on ${engines.join(", ")} lose nothing acknowledged (seed ${seed})`,
  async () => {
    const onRound = (line: string) => console.log(line);
    const matrix: Parameters<typeof runFaultRounds>[0]["matrix"] = new Map();
    try {
      await runFaultRounds({ engines, rounds, seed, pauseMs, onRound, matrix });
    } finally {
      console.log(matrixText(matrix, { engines, rounds, seed }));
    }
    expect(matrix.size).toBe(Math.min(rounds, kinds));
    for (const { acknowledged } of matrix.values()) expect(acknowledged).toBeGreaterThan(0);
  },
  rounds * SECONDS_PER_ROUND_MAX * 1000,
);
