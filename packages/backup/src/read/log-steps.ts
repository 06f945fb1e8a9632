import { type Clock, type OnProgress, type ProgressFields, progressLines } from "@kvorum/base";
import type { Progress } from "./replay.ts";

const STEPS = {
  base: { message: "loading a base", unit: "bytes" },
  replay: { message: "replaying the log", unit: "revisions" },
  times: { message: "checking the times", unit: "bases" },
} as const;

/** Logs the beginning of each step of a restore, and the progress of a long one. */
export function logSteps(
  clock: Clock,
  log: (message: string, fields: ProgressFields) => void,
): (progress: Progress) => void {
  let current: { readonly step: Progress["step"]; readonly lines: OnProgress } | undefined;
  return ({ step, done, total }) => {
    if (step !== current?.step) {
      const { message, unit } = STEPS[step];
      log(message, { [`total-${unit}`]: total });
      current = { step, lines: progressLines(clock, unit, (fields) => log(message, fields)) };
    }
    current.lines(done, total);
  };
}
