import { readFileSync } from "node:fs";
import { nodeClock } from "@kvorum/base/node";
import type { ThreadTime } from "../../load/load-result.ts";
import type { YieldTurn } from "../../load/sliced-load.ts";
import { TICKS_PER_SECOND, threadTime } from "./process-usage.ts";

/** What passed during a server's own turns. The thread is this process's event loop. */
interface Reading extends ThreadTime {
  readonly elapsedMs: number;
  /** CPU time of this process. */
  readonly generatorSeconds: number;
  /** CPU time of the whole machine; NaN except on Linux. */
  readonly machineSeconds: number;
}

/** A stopwatch for a run, which stands still during the turns of other servers. */
export class TurnMeter {
  /** How long the server was suspended each time. */
  readonly pausesMs: number[] = [];
  #before: Reading = {
    elapsedMs: 0,
    generatorSeconds: 0,
    machineSeconds: 0,
    runningSeconds: 0,
    starvedSeconds: 0,
  };
  /** Undefined during a pause. */
  #turnStart: Reading | undefined = now();

  get elapsedMs(): number {
    const start = this.#turnStart;
    return this.#before.elapsedMs + (start ? nodeClock.nowMs() - start.elapsedMs : 0);
  }

  get isPaused(): boolean {
    return this.#turnStart === undefined;
  }

  read(): Reading {
    const [before, start] = [this.#before, this.#turnStart];
    if (start === undefined) return before;
    const end = now();
    const total = (name: keyof Reading): number => before[name] + end[name] - start[name];
    return {
      elapsedMs: total("elapsedMs"),
      generatorSeconds: total("generatorSeconds"),
      machineSeconds: total("machineSeconds"),
      runningSeconds: total("runningSeconds"),
      starvedSeconds: total("starvedSeconds"),
    };
  }

  /**
   * The mean number of cores that anything else kept busy; undefined except on Linux.
   * @param ownCpuSeconds what servers and generator have used
   */
  otherCores(ownCpuSeconds: number): number | undefined {
    const { machineSeconds, elapsedMs } = this.read();
    const others = machineSeconds - ownCpuSeconds;
    return Number.isNaN(others) ? undefined : Math.max(0, others) / (elapsedMs / 1000);
  }

  /** Yields the turn, with the meter stopped meanwhile. */
  async pause(yieldTurn: YieldTurn): Promise<number> {
    this.#before = this.read();
    this.#turnStart = undefined;
    const pausedMs = await yieldTurn();
    this.pausesMs.push(pausedMs);
    this.#turnStart = now();
    return pausedMs;
  }
}

function now(): Reading {
  const { user, system } = process.cpuUsage();
  return {
    elapsedMs: nodeClock.nowMs(),
    generatorSeconds: (user + system) / 1e6,
    machineSeconds: busySeconds(),
    ...threadTime(),
  };
}

/** User, nice, system and steal time of proc(5). Interrupts are left out: most are the bench's. */
function busySeconds(): number {
  if (process.platform !== "linux") return Number.NaN;
  const [line = ""] = readFileSync("/proc/stat", "utf8").split("\n", 1);
  const ticks = line.split(/\s+/).map(Number);
  return [1, 2, 3, 8].reduce((sum, field) => sum + (ticks[field] ?? 0), 0) / TICKS_PER_SECOND;
}
