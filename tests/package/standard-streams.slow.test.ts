import { type ChildProcess, spawnSync } from "node:child_process";
import { once } from "node:events";
import { constants, cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { runProgram, scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { expect, onTestFinished } from "vitest";
import { testUnless } from "../support/skip.ts";

/**
 * Outputs that are shared with other programs, or that nobody reads. What Node's `spawn` calls a
 * pipe is a socket, as under systemd. Like another user's pipe, it can't be opened a second time.
 */

const inRepository = (path: string) => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const isLinux = process.platform === "linux";
const testOnLinux = testUnless(isLinux ? undefined : "shared outputs: needs /proc");
const hasScript = isLinux && spawnSync("script", ["--version"]).status === 0;
const testWithTerminal = testUnless(hasScript ? undefined : "terminals: needs script(1) of Linux");

const MEMBER = [
  inRepository("dist/bin/kvorum.cjs"),
  ...["--backend", "memory", "--listen-peer-urls", "unix://p:1"],
  ...["--listen-client-urls", "unix://c:1", "--advertise-client-urls", "unix://c:1"],
];

function isNonBlocking(pid: number, fd: number): boolean {
  const [, flags] = /flags:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/fdinfo/${fd}`, "utf8"))!;
  return (Number.parseInt(flags!, 8) & constants.O_NONBLOCK) !== 0;
}

function killAfterTest(child: ChildProcess): void {
  const exited = once(child, "exit");
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await exited;
  });
}

/** A directory in which start.cjs runs `command` as one.js. */
function packageWith(command: string): string {
  const cwd = scratchDirectory("streams");
  cpSync(inRepository("scripts/package/launcher"), cwd, { recursive: true });
  mkdirSync(join(cwd, "commands"));
  writeFileSync(join(cwd, "commands", "one.js"), command);
  symlinkSync(inRepository("node_modules"), join(cwd, "node_modules"));
  return cwd;
}

async function put(cwd: string): Promise<string> {
  const args = ["--endpoints", "unix://c:1", "--command-timeout", "30s", "put", "k", "v"];
  const ctl = inRepository("dist/bin/kvorumctl.cjs");
  return (await runProgram(process.execPath, [ctl, ...args], { cwd })).stdout;
}

testOnLinux.each(["stderr", "/dev/stderr"])(
  "a member serves while nobody reads %s, and leaves it blocking for others",
  async (output) => {
    const cwd = scratchDirectory("streams");
    const script = 'head -c 10000000 /dev/zero >&2 & exec "$@"';
    const args = ["-c", script, "sh", process.execPath, ...MEMBER, "--log-outputs", output];
    const member = spawnProgram("sh", args, { cwd });
    killAfterTest(member);
    onTestFinished(() => void member.stderr.destroy());
    expect(await put(cwd)).toBe("OK\n");
    expect([1, 2].map((fd) => isNonBlocking(member.pid!, fd))).toEqual([false, false]);
  },
);

testWithTerminal.each(["stderr", "/dev/tty"])(
  "a member serves while the terminal of %s is stopped",
  async (output) => {
    const cwd = scratchDirectory("streams");
    const words = [process.execPath, ...MEMBER, "--log-outputs", output];
    const command = `read line; exec ${words.map((word) => `'${word}'`).join(" ")}`;
    // The member ends with its terminal.
    const terminal = spawnProgram("script", ["-qc", command, "/dev/null"], { cwd });
    killAfterTest(terminal);
    // Ctrl-S, and the line that lets the member start.
    terminal.stdin.write("\x13\n");
    expect(await put(cwd)).toBe("OK\n");
  },
);

/** Fills its terminal, which it may not open again, as if it were another user's. */
const FILL_TERMINAL = `
const fs = require("node:fs");
fs.readlinkSync = () => { throw new Error("EACCES"); };
require("./start.cjs").start("one.js", "long");
let line = Buffer.alloc(0);
try {
  for (;;) {
    if (line.length === 0) line = Buffer.from("x".repeat(300) + "\\n");
    line = line.subarray(process.stdout.tryWrite(line));
  }
} catch (error) {
  fs.writeFileSync("ended", error.code);
}`;

testWithTerminal("a write to another user's full terminal returns", async () => {
  const cwd = packageWith("");
  writeFileSync(join(cwd, "fill.cjs"), FILL_TERMINAL);
  writeFileSync(join(cwd, "ended"), "");
  // script(1) reads the terminal, so it is stopped first.
  const command = `kill -STOP $PPID; exec '${process.execPath}' fill.cjs`;
  killAfterTest(spawnProgram("script", ["-qc", command, "/dev/null"], { cwd }));
  await expect.poll(() => readFileSync(join(cwd, "ended"), "utf8")).toBe("EAGAIN");
});

/** Writes more than a socket holds, and reports that it is still running. */
const COMMAND = `
for (let i = 0; i < 20; i++) process.stdout.write(String(i % 10).repeat(100_000));
process.stderr.write("running");`;

testOnLinux.each(["short", "long"])("a %s command's output waits for its reader", async (run) => {
  const cwd = packageWith(COMMAND);
  const args = ["-e", `require("./start.cjs").start("one.js", "${run}")`];
  const child = spawnProgram(process.execPath, args, { cwd, env: {} });
  killAfterTest(child);
  expect(String(await once(child.stderr, "data"))).toBe("running");
  expect(isNonBlocking(child.pid!, 1)).toBe(false);
  const expected = Array.from({ length: 20 }, (_, i) => String(i % 10).repeat(100_000)).join("");
  expect((await text(child.stdout)) === expected).toBe(true);
});
