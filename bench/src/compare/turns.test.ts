import { once } from "node:events";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { describe, expect, it, onTestFinished } from "vitest";
import type { Host } from "./servers/host.ts";
import { signalGroup, spawnGroup, suspendGroup } from "./servers/process-group.ts";
import { inTurns } from "./turns.ts";
import { hasRunningThread } from "./usage/process-usage.ts";

/** A host whose process does background work all the time: it appends to a file. */
function busyHost(): Host & { workDone(): number } {
  const directory = scratchDirectory("turns");
  const file = join(directory, "work");
  writeFileSync(file, "");
  const child = spawnGroup("/bin/sh", ["-c", 'while :; do echo >> "$0"; sleep 0.01; done', file]);
  onTestFinished(async () => {
    signalGroup(child, "SIGKILL");
    await once(child, "close");
  });
  const member = {
    suspend: () => suspendGroup(child),
    resume: () => signalGroup(child, "SIGCONT"),
  };
  return { ...({ members: [member] } as unknown as Host), workDone: () => statSync(file).size };
}

/** The state of a process in proc_pid_stat(5), or undefined if it is gone. */
function stateOf(pid: number): string | undefined {
  try {
    return /\) (\w)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8"))![1];
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

const isLinux = process.platform === "linux";
if (!isLinux) console.warn("Skipped: the tests of suspended processes read Linux's /proc");

describe.runIf(isLinux)("servers that take turns", () => {
  it("work in their own turns only, also after their last", async () => {
    const hosts = [busyHost(), busyHost()];
    const order: number[] = [];
    const atEnd = await inTurns(hosts, async (host, yieldTurn) => {
      const own = host === hosts[0] ? 0 : 1;
      const other = hosts[1 - own]!;
      for (let turn = 0; turn < 3; turn++) {
        order.push(own);
        const [ownBefore, otherBefore] = [hosts[own]!.workDone(), other.workDone()];
        const progress = () => hosts[own]!.workDone() - ownBefore;
        await expect.poll(progress).toBeGreaterThan(3);
        // The second host has not been suspended before the first turn.
        if (order.length > 1) expect(other.workDone()).toBe(otherBefore);
        if (turn < 2) await yieldTurn();
      }
      return own;
    });
    expect([order, atEnd]).toEqual([
      [0, 1, 0, 1, 0, 1],
      [0, 1],
    ]);
    const done = hosts.map((host) => host.workDone());
    await setTimeout(100);
    expect(hosts.map((host) => host.workDone())).toEqual(done);
  });

  it("let the others finish before a failure is thrown", async () => {
    const hosts = [busyHost(), busyHost()];
    let isFinished = false;
    const run = inTurns(hosts, async (host, yieldTurn) => {
      if (host === hosts[0]) throw new Error("broken");
      await yieldTurn();
      isFinished = true;
    });
    await expect(run).rejects.toThrow("broken");
    expect(isFinished).toBe(true);
  });

  it("count as suspended while they wait for a child that is", async ({ skip }) => {
    const child = spawnGroup("/bin/sh", ["-c", "while :; do sleep 0; done"]);
    onTestFinished(async () => {
      signalGroup(child, "SIGKILL");
      await once(child, "close");
    });
    // A shell that starts a program by vfork(2) can't stop until its child has reached exec.
    for (let round = 0; round < 1_000; round++) {
      await suspendGroup(child);
      await expect.poll(() => hasRunningThread(child.pid!), { interval: 1 }).toBe(false);
      if (stateOf(child.pid!) === "D") return;
      signalGroup(child, "SIGCONT");
      await setTimeout(1);
    }
    skip("/bin/sh was never stopped in vfork");
  });

  it("end when the bench is killed", async () => {
    const module = new URL("./servers/process-group.ts", import.meta.url).href;
    const script = `
      const { spawnGroup, suspendGroup } = await import(${JSON.stringify(module)});
      const child = spawnGroup("sleep", ["100"]);
      await suspendGroup(child);
      console.log(String(child.pid));`;
    const bench = spawnProgram(process.execPath, ["--input-type=module", "-e", script], {
      cwd: tmpdir(),
    });
    const pid = Number(String(await once(bench.stdout, "data")));
    expect(stateOf(pid)).toBe("T");
    bench.kill("SIGKILL");
    // A container may have no init that collects zombies.
    await expect.poll(() => stateOf(pid) ?? "Z").toBe("Z");
  });
});
