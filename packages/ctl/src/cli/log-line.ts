import { nodeClock } from "@kvorum/base/node";
import type { Io } from "./io.ts";

/** Logs one line of JSON to standard error, as etcd's tools do; silent on a terminal. */
export function logLine(
  io: Io,
  level: "info" | "warn",
  message: string,
  fields: Readonly<Record<string, string | number>>,
): void {
  if (io.stderr.isTerminal) return;
  const ts = new Date(nodeClock.wallMs()).toISOString();
  io.stderr.write(`${JSON.stringify({ level, ts, msg: message, ...fields })}\n`);
}
