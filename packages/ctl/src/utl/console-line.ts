import { progressLines } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { ProgressBar } from "@kvorum/base/progress";
import type { Io } from "../cli/io.ts";

export type ConsoleField = string | number | boolean | readonly string[];

/** One line as etcdutl logs to its console: time, level, message and fields, with tabs between. */
export function consoleLine(
  io: Io,
  message: string,
  fields?: Readonly<Record<string, ConsoleField>>,
): void {
  const tail = fields === undefined ? "" : `\t${spacedJson(fields)}`;
  io.stderr.write(`${timeNow()}\tinfo\t${message}${tail}\n`);
}

/** The same at the level of a warning. */
export function consoleWarning(io: Io, message: string): void {
  io.stderr.write(`${timeNow()}\twarn\t${message}\n`);
}

/** Shows the progress of work in bytes: as a bar on a terminal, and otherwise in lines. */
export function consoleProgress(io: Io, what: string): ProgressBar {
  const lines = progressLines(nodeClock, "bytes", (fields) =>
    consoleLine(io, `${what} in progress`, fields),
  );
  return new ProgressBar(io.stderr, what, { lines });
}

function timeNow(): string {
  return `${new Date(nodeClock.wallMs()).toISOString().slice(0, 19)}Z`;
}

/** JSON with a space behind each colon and comma, as zap's console writes it. */
function spacedJson(fields: Readonly<Record<string, ConsoleField>>): string {
  const texts = Object.entries(fields).map(([name, value]) => {
    const isList = typeof value === "object";
    const text = isList
      ? `[${value.map((item) => JSON.stringify(item)).join(", ")}]`
      : JSON.stringify(value);
    return `${JSON.stringify(name)}: ${text}`;
  });
  return `{${texts.join(", ")}}`;
}
