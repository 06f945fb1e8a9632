import { nodeClock } from "@kvorum/base/node";
import type { YieldTurn } from "../load/sliced-load.ts";
import type { Host } from "./servers/host.ts";

/**
 * Runs `work` for every host, one at a time and round-robin. A host runs only during its own turns,
 * and is suspended afterwards. So its background work, such as a commit or a compaction of LevelDB,
 * neither slows another server nor gets done in a pause.
 *
 *     A  warm-up               slice          slice, wait for commits
 *     B          warm-up             slice                            slice, wait for commits
 *
 * @param work keeps its turn until it ends, unless it calls `yieldTurn`
 */
export async function inTurns<Result>(
  hosts: readonly Host[],
  work: (host: Host, yieldTurn: YieldTurn) => Promise<Result>,
): Promise<Result[]> {
  const waiting: (() => void)[] = [];
  const passOn = (): void => waiting.shift()?.();
  const awaitTurn = () => new Promise<void>((resolve) => waiting.push(resolve));
  const runs = hosts.map(async (host) => {
    await awaitTurn();
    resume(host);
    try {
      return await work(host, async () => {
        // The time until the server has stopped is its own: it may be finishing an fsync.
        await suspend(host);
        const suspendedAtMs = nodeClock.nowMs();
        const next = awaitTurn();
        passOn();
        await next;
        resume(host);
        return nodeClock.nowMs() - suspendedAtMs;
      });
    } finally {
      await suspend(host);
      passOn();
    }
  });
  passOn();
  // After a failure the others end first, so that the caller can stop their servers.
  await Promise.allSettled(runs);
  return Promise.all(runs);
}

/** Resolves once the host's processes do no more work. */
export async function suspend({ members }: Host): Promise<void> {
  await Promise.all(members.map((member) => member.suspend()));
}

function resume({ members }: Host): void {
  for (const member of members) member.resume();
}
