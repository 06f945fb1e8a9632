import { scaled, testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { diskEngines } from "../support/engines.ts";
import { runKillRounds } from "../support/kill-rounds.ts";

/**
 * Nodes that are killed under load lose nothing that they acknowledged. More rounds, and a seed
 * that replays the draws: `node scripts/kill-rounds.mjs --rounds 200 --engine lmdb --seed 1`.
 */

const seed = testSeed();
const only = process.env.KVORUM_KILL_ENGINE;
const rounds = process.env.KVORUM_KILL_ROUNDS;
const SECONDS_PER_ROUND_MAX = 90;

const engines = only === undefined ? [...diskEngines(), "memory"] : [only];

for (const engine of engines) {
  // What the memory engine adds is little: its starts replay the whole log.
  const count = Number(rounds ?? scaled(engine === "memory" ? 1 : 2));
  test(
    `${count} kills on ${engine} lose nothing acknowledged (seed ${seed})`,
    async () => {
      const onRound = rounds === undefined ? undefined : (line: string) => console.log(line);
      const report = await runKillRounds({ engine, rounds: count, seed, onRound });
      console.log(`${engine}, ${count} rounds: ${JSON.stringify(report)}`);
      expect(report.acknowledged).toBeGreaterThan(0);
    },
    count * SECONDS_PER_ROUND_MAX * 1000,
  );
}
