import { BackendError, loadEngine } from "@kvorum/backends";
import { stackOf } from "@kvorum/base";
import { withSourceLines } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";
import { measureEngine } from "./measure-engine.ts";
import type { EngineTask, StepResult } from "./step.ts";

export interface EngineRequest extends EngineTask {
  /** The value of `--backend`. It may hold secrets, so it is no argument of the process. */
  readonly backend: string;
}

/** A step is announced first, so that the parent can name it if the engine ends the process. */
export type EngineMessage =
  | { readonly kind: "step"; readonly name: string }
  | { readonly kind: "result"; readonly result: StepResult }
  | { readonly kind: "skipped"; readonly reason: string }
  | { readonly kind: "end"; readonly failure?: string };

/** The process of one engine and one round. The parent ends it after the last message. */
process.once("message", async (task: EngineRequest) => {
  // Without this, a promise of the engine that never settles would hang the bench.
  process.channel?.unref();
  try {
    await measureEngine(await loadEngine(task.backend), task, async (name, measure) => {
      send({ kind: "step", name });
      try {
        send({ kind: "result", result: await measure() });
      } catch (error) {
        if (!(error instanceof BenchError) || error.code !== "MISSING") throw error;
        send({ kind: "skipped", reason: error.message });
      }
    });
    send({ kind: "end" });
  } catch (error) {
    fail(error);
  }
});

// Node would print it, with whatever it quotes of the engine's secret settings.
process.on("uncaughtException", fail);

// The bench has ended, and nobody waits for the results.
process.once("disconnect", () => process.kill(process.pid, "SIGKILL"));

function fail(error: unknown): void {
  const isExplained = error instanceof BenchError || error instanceof BackendError;
  send({ kind: "end", failure: isExplained ? error.message : withSourceLines(stackOf(error)) });
}

function send(message: EngineMessage): void {
  process.send?.(message);
}
