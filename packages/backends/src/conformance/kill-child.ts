import { writeSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@kvorum/base";
import { loadEngine } from "../load-engine.js";
import type { Backend } from "../port.js";
import { checkKilled, KILLED_STORES, type KilledStore, workloadOps } from "./kill-workload.js";

/**
 * The process that gets killed. It checks each of `KILLED_STORES` as its predecessor left them.
 * Then it commits to them forever, with three commits in flight per store, and prints the number of
 * each settled commit to stdout.
 */
const [engineName, directory, seed, ...settled] = process.argv.slice(2) as string[];
const engine = await loadEngine(engineName!);
try {
  await Promise.all(KILLED_STORES.map((name, i) => commitForever(name, Number(settled[i]))));
} catch (error) {
  console.error(messageOf(error));
  // `process.exit` would wait for the threads of the other store.
  process.kill(process.pid, "SIGTERM");
}

async function commitForever(name: KilledStore, settled: number): Promise<void> {
  const store = await engine.open({ directory: join(directory!, name) });
  let number = await checkKilled(store, { name, seed: Number(seed), settled });
  say(name, number);
  if (name === "defragmented") void defragmentForever(store);
  const underWay: Promise<void>[] = [];
  for (;;) {
    const current = ++number;
    const commit = store.commit(workloadOps(Number(seed), current));
    underWay.push(commit.then(() => say(name, current)));
    if (underWay.length === 3) await underWay.shift();
  }
}

async function defragmentForever(store: Backend): Promise<void> {
  for (;;) await store.defragment(() => {});
}

function say(name: KilledStore, settled: number): void {
  writeSync(1, `${name} ${settled}\n`);
}
