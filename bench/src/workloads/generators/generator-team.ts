import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { BenchError } from "../../bench-error.ts";
import type { LoadOptions } from "../../load/load-options.ts";
import type { LoadResult } from "../../load/load-result.ts";
import { mergeResults } from "../../load/merge-results.ts";
import type { LoadHooks } from "../../load/session.ts";

/** What a generator process is told to do. */
export interface Share {
  readonly workload: string;
  readonly load: LoadOptions;
  /** Which of the `size` processes of the load it is, from 0. */
  readonly index: number;
  readonly size: number;
  readonly isSliced?: boolean;
}

/**
 * What it says: that it came to a point where all must meet, to which the parent responds with "go"
 * once the last one has come; in the end what it measured, or why it could not. Between slices it
 * says "yield", to which the parent responds in the same way with the length of the pause.
 *
 *     parent              process 0     process 1
 *       | -- Share ---------> |             |
 *       | -- Share -----------------------> |
 *       | <------- meet ----- |             |
 *       | <------- meet ------------------- |
 *       | -- "go" ----------> |             |      both start at a time
 *       | -- "go" ------------------------> |
 *       | <------- result --- |             |
 *       | <------- result ----------------- |
 */
export type TeamMessage =
  | { readonly kind: "meet" | "yield" | "connected" }
  | { readonly kind: "result"; readonly result: LoadResult }
  | { readonly kind: "failure"; readonly code: BenchError["code"]; readonly message: string };

const WORKER = fileURLToPath(new URL("../../generator-process.ts", import.meta.url));

/**
 * Runs every share in a process of its own; a failure of one ends them all.
 * @param onConnected called once the connections of all stand
 * @throws BenchError
 */
export async function runTeam(
  shares: readonly Share[],
  { onConnected, yieldTurn }: Pick<LoadHooks, "onConnected" | "yieldTurn"> = {},
): Promise<LoadResult> {
  const children = shares.map(() => fork(WORKER, { serialization: "advanced" }));
  let met = 0;
  const onMeet = (): void => {
    met++;
    if (met % children.length === 0) for (const child of children) child.send("go");
  };
  let yielded = 0;
  let pause: Promise<void> | undefined;
  const onYield = async (): Promise<void> => {
    const pausedMs = await yieldTurn!();
    for (const child of children) if (child.connected) child.send(pausedMs);
  };
  let connected = 0;
  for (const child of children) {
    child.on("message", ({ kind }: TeamMessage) => {
      if (kind === "connected" && ++connected === children.length) onConnected?.();
      if (kind === "yield" && ++yielded % children.length === 0) pause = onYield();
    });
  }
  try {
    const results = children.map((child, i) => resultOf(child, shares[i]!, onMeet));
    return mergeResults(await Promise.all(results));
  } finally {
    for (const child of children) if (child.exitCode === null) child.kill();
    // If a process has died during a pause, the run must not end in the turn of another server.
    await pause;
  }
}

function resultOf(child: ChildProcess, share: Share, onMeet: () => void): Promise<LoadResult> {
  return new Promise((resolve, reject) => {
    child.on("message", (message: TeamMessage) => {
      if (message.kind === "meet") onMeet();
      else if (message.kind === "result") resolve(message.result);
      else if (message.kind === "failure") reject(new BenchError(message.code, message.message));
    });
    child.once("error", reject);
    child.once("exit", (code) => {
      reject(new BenchError("CHECK", `a generator process ended with ${code}`));
    });
    child.send(share);
  });
}
