import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { expect, test } from "vitest";

const MODULE = new URL("./prepare-exit.ts", import.meta.url).href;
const directory = scratchDirectory("exit");

/** Who opens it to read waits for a writer, for ever, and can't be called back. */
const pipe = join(directory, "pipe");
execFileSync("mkfifo", [pipe]);

/**
 * The worker opens and reads a pipe of its own in one native call. So once the other end has opened, it
 * is in the call that hangs.
 */
const HANGING_WORKER = `
  const workerData = "${pipe}-" + process.pid;
  execFileSync("mkfifo", [workerData]);
  const code = "import { readFileSync } from 'node:fs'; import { workerData } from 'worker_threads';" +
    "readFileSync(workerData, 'utf8')";
  new Worker(code, { eval: true, workerData });
  await new Promise((resolve) => open(workerData, "w", resolve))`;
const IDLE_WORKER = 'new Worker("setInterval(() => {}, 1000)", { eval: true })';
const HANGING_POOL = `open("${pipe}", "r", () => {})`;
const USE_UP_DESCRIPTORS = 'try { for (;;) openSync("/dev/null", "r"); } catch {}';

interface Life {
  readonly work?: string;
  /** Just before its end. */
  readonly last?: string;
  /** What starts it. */
  readonly command?: readonly string[];
}

/** How a process ends that asks for status 3. */
async function ends({ work = "", last = "", command = [] }: Life): Promise<number | string | null> {
  const script = `
    import { execFileSync } from "node:child_process";
    import { open, openSync, writeSync } from "node:fs";
    import { Worker } from "node:worker_threads";
    import { prepareExit } from "${MODULE}";
    const exit = prepareExit();
    ${work};
    setTimeout(() => {
      ${last};
      writeSync(1, "last words");
      exit(3);
    }, 200);`;
  const [program = "", ...args] = [...command, process.execPath, "--input-type=module", "-e"];
  const child = spawnProgram(program, [...args, script], { stdio: ["ignore", "pipe", "ignore"] });
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
  });
  const how = await new Promise<number | string | null>((resolve) =>
    child.once("close", (code, signal) => resolve(signal ?? code)),
  );
  expect(output).toBe("last words");
  return how;
}

test("the status is the one asked for, with workers or none, with descriptors or none", async () => {
  const last = USE_UP_DESCRIPTORS;
  const lives = [{}, { work: IDLE_WORKER }, { work: IDLE_WORKER, last }];
  expect(await Promise.all(lives.map(ends))).toEqual([3, 3, 3]);
});

test("a thread that hangs is ended with the process", async () => {
  const last = USE_UP_DESCRIPTORS;
  const lives = [{ work: HANGING_WORKER }, { work: HANGING_POOL }, { work: HANGING_WORKER, last }];
  expect(await Promise.all(lives.map(ends))).toEqual(["SIGKILL", "SIGKILL", "SIGKILL"]);
});

const AS_INIT = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];
const canBeInit = spawnSync(AS_INIT[0]!, [...AS_INIT.slice(1), "true"]).status === 0;
if (!canBeInit) console.log("skipped: process 1 needs root and unshare");

test.skipIf(!canBeInit)(
  "a thread that hangs is also ended in process 1, which no signal can kill",
  async () => {
    const lives = [IDLE_WORKER, HANGING_WORKER].map((work) => ({ work, command: AS_INIT }));
    const [idle, hanging] = await Promise.all(lives.map(ends));
    expect(idle).toBe(3);
    expect(hanging).not.toBe(3);
  },
);
