import { nodeClock } from "@kvorum/base/node";
import type { Io } from "../cli/io.ts";

const NOTICE_AFTER_MS = 10_000;

/** Awaits a member's work on its whole store. The API reports no progress, but the member logs it. */
export function longWait<Result>(io: Io, call: Promise<Result>): Promise<Result> {
  if (!io.stderr.isTerminal) return call;
  const timer = nodeClock.after(NOTICE_AFTER_MS, () =>
    io.stderr.write("Still running. A Kvorum member logs its progress and the time left.\n"),
  );
  return call.finally(() => timer.clear());
}
