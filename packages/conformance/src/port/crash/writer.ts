// The child process that writes to a store and then crashes. Its input is a `Round`.
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import type { Backend, Engine } from "@kvorum/backends";
import { loadEngine } from "@kvorum/backends";
import { messageOf } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { childInput, report } from "../../process/child.ts";
import { openPowerSwitch } from "../disk/power-disk.ts";
import { type Commits, type Round, type Step, type WriterReport, writtenBytesOf } from "./round.ts";
import { findState, nextCommit, type State } from "./workload.ts";

const COMMITS_IN_FLIGHT = 3;
/** Matches the functions of node:fs that write, sync, truncate, link, rename or remove a file. */
const CHANGES_FILES =
  /^(appendFile|copyFile|f?(data)?sync|f?truncate|link|rename|rm|unlink|write(File|v)?)(Sync)?$/;
const STEP_NAMES = {
  defragment: "a defragmentation",
  "keep defragmenting": "a defragmentation",
  "keep a view": "a new view",
  reopen: "a close and an open",
  close: "a close",
} as const;

const round = childInput<Round>();
const { directory } = round;
let engine: Engine;
let store: Backend;
let state: State;
let commitNumber = round.firstCommit;
/**
 * Counts the last step's calls to node:fs. It is undefined outside that step, and while a report is
 * written, so that those calls don't count.
 */
let calls: number | undefined;

// A writer that hangs must not outlive a test runner that has given up on it.
const parent = process.ppid;
nodeClock.every(1_000, () => process.ppid === parent || crash());

await run().catch(fail);

async function run(): Promise<void> {
  const cutPower = orReportNoCut(() => round.powerDisk && openPowerSwitch(round.powerDisk));
  await interceptFileCalls(() => {
    if (calls !== undefined && ++calls === round.crashAtCall) crash({ kind: "crashing" });
  });
  engine = await loadEngine(round.backend);
  store = await engine.open({ directory });
  state = await findState(store, round.allowed);
  say({ kind: "found", state });
  for (const step of round.steps.slice(0, -1)) await take(step);
  const before = writtenBytesOf(process.pid);
  const startMs = nodeClock.nowMs();
  say({ kind: "last step", writtenBytes: before });
  calls = 0;
  await take(round.steps.at(-1)!);
  const made = calls;
  calls = undefined;
  if (cutPower) {
    // The power is cut at once, before a sync that the engine did not await can finish.
    say({ kind: "crashing" });
    orReportNoCut(cutPower);
  }
  const writtenBytes = writtenBytesOf(process.pid) - before;
  crash({ kind: "done", cost: { writtenBytes, ms: nodeClock.nowMs() - startMs, calls: made } });
}

async function take(step: Step): Promise<void> {
  say({ kind: "step", name: typeof step === "object" ? "a commit" : STEP_NAMES[step] });
  if (typeof step === "object") await commit(step);
  else if (step === "defragment") await defragment();
  else if (step === "keep defragmenting") defragmentForever().catch(fail);
  else if (step === "keep a view") await store.view();
  else await store.close();
  if (step === "reopen") store = await engine.open({ directory });
  if (!round.stopsAfterSteps) return;
  say({ kind: "step done" });
  process.kill(process.pid, "SIGSTOP");
}

async function defragment(): Promise<void> {
  try {
    await store.defragment(() => {});
  } catch (error) {
    if (!round.survivesDefragmentation) throw error;
  }
}

async function commit(commits: Commits): Promise<void> {
  const inFlight: Promise<void>[] = [];
  for (let i = 0; i < (commits.times ?? 1); i++) {
    const next = nextCommit(state, commits, commitNumber++);
    state = next.state;
    say({ kind: "committing", state });
    inFlight.push(store.commit(next.ops).then(() => say({ kind: "acknowledged" }), fail));
    if (inFlight.length === COMMITS_IN_FLIGHT) await inFlight.shift();
  }
  await Promise.all(inFlight);
}

async function defragmentForever(): Promise<void> {
  for (;;) await store.defragment(() => {});
}

/**
 * Calls `before` ahead of each call in this thread to a function that `CHANGES_FILES` matches. A
 * kill from outside hardly ever lands between two such calls, for example a removal and a rename.
 * This patches Node's own modules, so it is only for a process that is about to be killed.
 */
async function interceptFileCalls(before: () => void): Promise<void> {
  const handle = await fs.promises.open(process.execPath);
  await handle.close();
  for (const owner of [fs, fs.promises, Object.getPrototypeOf(handle)]) {
    for (const name of Object.getOwnPropertyNames(owner)) {
      if (!CHANGES_FILES.test(name)) continue;
      owner[name] = new Proxy(owner[name], {
        apply(target, self, args) {
          before();
          return Reflect.apply(target, self, args);
        },
      });
    }
  }
  syncBuiltinESMExports();
}

function orReportNoCut<Result>(work: () => Result): Result | undefined {
  try {
    return work();
  } catch (error) {
    crash({ kind: "no power cut", message: messageOf(error) });
    return undefined;
  }
}

function say(message: WriterReport): void {
  const counted = calls;
  calls = undefined;
  report(message);
  calls = counted;
}

function fail(error: unknown): void {
  crash({ kind: "failed", message: messageOf(error) });
}

function crash(lastReport?: WriterReport): void {
  if (lastReport !== undefined) say(lastReport);
  process.kill(process.pid, "SIGKILL");
}
