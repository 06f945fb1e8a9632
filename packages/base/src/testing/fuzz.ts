import { setImmediate } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { messageOf } from "../message-of.ts";
import { Mutator } from "./mutator.ts";

const MIB = 1024 * 1024;
/** No input is longer than a few megabytes, so a larger Buffer has trusted a length in it. */
const BUFFER_BYTES_MAX = 64 * MIB;
/** Resident memory of the process in a long run, in and outside the heap. */
const RESIDENT_BYTES_MAX = 1024 * MIB;
/** In a long run, an input that takes this long hangs. */
const HANG_MS = 30_000;

/** The timeout of a test that calls `fuzz`: none in a long run, which has its watchdog. */
export const FUZZ_TIMEOUT_MS = process.env.KVORUM_FUZZ_SECONDS ? 0 : 120_000;

export interface FuzzTarget {
  readonly name: string;
  /** How many inputs a short run tries. */
  readonly inputs: number;
  /**
   * Makes one input with `mutator` alone, and gives it to the parser. Whatever it throws is a fault.
   * @param count notes what became of the input; numbers and quotations in the text are ignored
   */
  readonly run: (mutator: Mutator, count: (outcome: string) => void) => void | Promise<void>;
}

/**
 * Tries inputs with consecutive seeds, from KVORUM_SEED on, so a failure's seed replays it first.
 * A short run begins at seed 1. KVORUM_FUZZ_SECONDS makes it a long run: that begins at a random
 * seed, prints its outcomes, and is killed if an input hangs or the process exceeds its memory cap.
 * @returns the outcomes that occurred, one a line, so that a test can show how far its inputs get
 * @throws Error that names the seed of the first input at fault
 */
export async function fuzz(target: FuzzTarget, env = process.env): Promise<string> {
  const seconds = Number(env.KVORUM_FUZZ_SECONDS || 0);
  if (!(seconds >= 0)) throw new Error(`KVORUM_FUZZ_SECONDS=${env.KVORUM_FUZZ_SECONDS}: no number`);
  const isLong = seconds > 0;
  const first = Number(env.KVORUM_SEED ?? (isLong ? Math.floor(Math.random() * 2 ** 31) : 1));
  const outcomes = new Map<string, number>();
  const count = (outcome: string) => {
    const kind = outcome.replace(/".*"|'.*'|\(hex\)\w*|\w*\d\w*/gs, "_").slice(0, 90);
    outcomes.set(kind, (outcomes.get(kind) ?? 0) + 1);
  };
  const watchdog = isLong ? startWatchdog(target.name) : undefined;
  const traps = setTraps();
  const start = { ms: performance.now(), cpu: process.cpuUsage() };
  const goesOn = (done: number) =>
    isLong ? performance.now() - start.ms < seconds * 1000 : done < target.inputs;
  let done = 0;
  try {
    for (; goesOn(done); done++) {
      watchdog?.begin(first + done);
      await target.run(new Mutator(first + done), count);
      // An unhandled rejection shows only after this turn of the event loop.
      await setImmediate();
      if (traps.caught.length > 0) throw traps.caught[0];
    }
  } catch (cause) {
    const input = `KVORUM_SEED=${first + done} (input ${done + 1})`;
    throw new Error(`${target.name}: ${input}: ${messageOf(cause)}`, { cause });
  } finally {
    traps.remove();
    await watchdog?.stop();
  }
  const table = [...outcomes]
    .sort(([, left], [, right]) => right - left)
    .map(([kind, times]) => `${String(times).padStart(9)}  ${kind}`)
    .join("\n");
  const { user, system } = process.cpuUsage(start.cpu);
  const cost = `${done} inputs from seed ${first}, ${((user + system) / 1e6).toFixed(1)} CPU seconds`;
  if (isLong) console.log(`${target.name}: ${cost}\n${table}`);
  return table;
}

/**
 * Notes the faults that never reach the caller: errors in callbacks, and large Buffers. Resident
 * memory doesn't show a Buffer that is allocated and not written.
 */
function setTraps(): { readonly caught: readonly unknown[]; remove(): void } {
  const caught: unknown[] = [];
  const note = (error: unknown) => void caught.push(error);
  const { alloc, allocUnsafe, allocUnsafeSlow } = Buffer;
  const checked = (bytes: number) => {
    if (bytes > BUFFER_BYTES_MAX) note(new Error(`allocated a Buffer of ${bytes} bytes`));
    return bytes;
  };
  Buffer.alloc = (bytes, fill, encoding) => alloc(checked(bytes), fill, encoding);
  Buffer.allocUnsafe = (bytes) => allocUnsafe(checked(bytes));
  Buffer.allocUnsafeSlow = (bytes) => allocUnsafeSlow(checked(bytes));
  process.on("uncaughtExceptionMonitor", note).on("unhandledRejection", note);
  return {
    caught,
    remove() {
      Object.assign(Buffer, { alloc, allocUnsafe, allocUnsafeSlow });
      process.off("uncaughtExceptionMonitor", note).off("unhandledRejection", note);
    },
  };
}

/** In a thread, since a parser that loops never lets a timer of the main thread fire. */
const WATCHDOG = `
  const { name, seed } = require("node:worker_threads").workerData;
  let last = { seed: seed[0], ms: performance.now() };
  setInterval(() => {
    if (seed[0] !== last.seed) last = { seed: seed[0], ms: performance.now() };
    const hangs = performance.now() - last.ms > ${HANG_MS};
    if (!hangs && process.memoryUsage.rss() <= ${RESIDENT_BYTES_MAX}) return;
    const fault = hangs ? "hangs" : "takes more than ${RESIDENT_BYTES_MAX / MIB} MiB";
    require("node:fs").writeSync(2, name + ": KVORUM_SEED=" + last.seed + " " + fault + "\\n");
    process.kill(process.pid, "SIGKILL");
  }, 50);
`;

function startWatchdog(name: string): { begin(seed: number): void; stop(): Promise<unknown> } {
  const seed = new Float64Array(new SharedArrayBuffer(8));
  const worker = new Worker(WATCHDOG, { eval: true, execArgv: [], workerData: { name, seed } });
  return { begin: (next) => void seed.fill(next), stop: () => worker.terminate() };
}
