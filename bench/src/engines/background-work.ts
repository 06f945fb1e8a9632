import { nodeClock } from "@kvorum/base/node";

const POLL_MS = 25;
/** Polls without work. They are counted, not timed, since a busy machine delays the work too. */
const IDLE_POLLS = 10;
/** An idle process takes less than this between two polls. */
const IDLE_CPU_MS = 2;
/** A process that works for longer, such as one that polls, has no end to wait for. */
const WAIT_MS_MAX = 60_000;

/**
 * Waits until this process uses neither CPU nor disk. The engine port has no call for that, and an
 * engine's own word could not be checked.
 * @returns the milliseconds until its last work
 */
export async function awaitBackgroundWork(): Promise<number> {
  const startMs = nodeClock.nowMs();
  let [before, workedMs] = [ownActivity(), 0];
  for (let idle = 0; idle < IDLE_POLLS && workedMs < WAIT_MS_MAX; idle++) {
    await new Promise<void>((resolve) => nodeClock.after(POLL_MS, resolve));
    const now = ownActivity();
    if (now.cpuMs - before.cpuMs > IDLE_CPU_MS || now.diskBytes > before.diskBytes) {
      [idle, workedMs] = [-1, nodeClock.nowMs() - startMs];
    }
    before = now;
  }
  return workedMs;
}

/** What all threads of this process have done so far; `diskBytes` were read or written. */
export function ownActivity() {
  const { userCPUTime, systemCPUTime, fsRead, fsWrite } = process.resourceUsage();
  // Source: getrusage(2) counts blocks of 512 bytes.
  const [readBytes, diskBytes] = [512 * fsRead, 512 * (fsRead + fsWrite)];
  return { cpuMs: (userCPUTime + systemCPUTime) / 1000, readBytes, diskBytes };
}
