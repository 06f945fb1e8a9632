import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createPrng } from "@kvorum/base";
import type { ConformanceContext } from "./context.js";
import { checkKilled, KILLED_STORES, type KilledStore } from "./kill-workload.js";

const NAME = "a process killed during commits and defragmentations loses nothing that settled";
const ROUNDS = 3;

/** The number of the last commit that is known to have settled. */
type Settled = Record<KilledStore, number>;

/** @returns a function that starts the test early */
export function testKill(context: ConformanceContext): () => void {
  return context.testAside(NAME, async (engine, directory) => {
    const { loadable, seed } = context;
    // The built file from both the sources and the build: a child can't run TypeScript.
    const child = fileURLToPath(new URL("../../dist/conformance/kill-child.js", import.meta.url));
    if (!engine.capabilities.persistent) {
      return context.skip("the engine is not persistent");
    }
    if (loadable === undefined) return context.skip("the engine was given as an object");
    assert.ok(existsSync(child), `${child} is missing: build the package first`);
    const prng = createPrng(seed);
    const settled: Settled = { committed: 0, defragmented: 0 };
    for (let round = 0; round < ROUNDS; round++) {
      const args = [loadable, directory, seed, ...KILLED_STORES.map((name) => settled[name])];
      // Each store is reported once as it was found.
      const reports = KILLED_STORES.length + 1 + prng.below(50);
      Object.assign(settled, await runAndKill([child, ...args.map(String)], reports));
    }
    await Promise.all(
      KILLED_STORES.map(async (name) => {
        const store = await engine.open({ directory: join(directory, name) });
        await checkKilled(store, { name, seed, settled: settled[name] });
        await store.close();
      }),
    );
  });
}

/** Kills the child after it reported `reports` commits; resolves to the last that it reported. */
async function runAndKill(args: readonly string[], reports: number): Promise<Partial<Settled>> {
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "pipe"] });
  const exit = once(child, "exit");
  let output = "";
  let complaints = "";
  child.stderr.on("data", (bytes: Buffer) => {
    complaints += bytes.toString();
  });
  child.stdout.on("data", (bytes: Buffer) => {
    output += bytes.toString();
    // At a commit and not after a time, so that a slow machine does the same.
    if (output.split("\n").length > reports) child.kill("SIGKILL");
  });
  const [code, signal] = (await exit) as [number | null, string | null];
  assert.equal(signal ?? code, "SIGKILL", `the child ended by itself: ${complaints}`);
  if (child.stdout.readableEnded === false) await once(child.stdout, "close");
  const lines = output.split("\n").filter(Boolean);
  return Object.fromEntries(
    lines.map((line) => line.split(" ")).map(([name, settled]) => [name, Number(settled)]),
  );
}
