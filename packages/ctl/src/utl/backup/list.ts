import { listArchive, timeText, type WindowSummary } from "@kvorum/backup";
import { CtlError } from "../../cli/ctl-error.js";
import { drawTable } from "../../output/table.js";
import { consoleWarning } from "../console-line.js";
import { formatOf, utlVerb } from "../context.js";
import { archiveFlags, withArchive } from "./archive-access.js";

export const backupList = utlVerb({
  name: "list",
  usage: "list <url> [options]",
  summary: "Shows the windows that a continuous backup can be restored to",
  description:
    "Shows the windows that a continuous backup can be restored to: every revision and time from a\n" +
    'window\'s first to its last. Only the ends are read; "backup verify" checks all objects.',
  flags: archiveFlags,
  async run(context, call) {
    const { io } = context;
    const format = formatOf(context, { simple: asTable, table: asTable, json: asJson });
    const { summaries, unfinished } = await withArchive(io, call, (archive) =>
      listArchive(archive, call.flags.timeline || undefined),
    );
    for (const name of unfinished) consoleWarning(io, `${name} has no complete base`);
    io.stdout.write(`${format(summaries)}\n`);
    // An old timeline in cold storage is no fault, as long as there is one that can be read.
    const canRead = summaries.some(({ problem }) => problem === undefined);
    const problems: string[] = [];
    for (const { timeline, problem } of summaries) {
      if (problem?.code === "UNREADABLE" && canRead) {
        consoleWarning(io, `timeline ${timeline} can't be read: ${problem.message}`);
      } else if (problem !== undefined) problems.push(problem.message);
    }
    if (problems.length > 0) throw new CtlError("error", problems.join("\n"));
  },
});

function fieldsOf({ timeline, first, last, bases, problem }: WindowSummary) {
  return {
    timeline,
    firstRevision: first?.revision ?? null,
    firstTime: first === undefined ? null : timeText(first.timeMs),
    lastRevision: last?.revision ?? null,
    lastTime: last === undefined ? null : timeText(last.timeMs),
    bases,
    problem: problem?.message,
  };
}

function asJson(summaries: readonly WindowSummary[]): string {
  return JSON.stringify({ windows: summaries.map(fieldsOf) });
}

function asTable(summaries: readonly WindowSummary[]): string {
  const head = ["timeline", "first revision", "first time", "last revision", "last time", "bases"];
  const rows = summaries.map((summary) => {
    const { problem: _, ...fields } = fieldsOf(summary);
    return Object.values(fields).map((value) => String(value ?? "unknown"));
  });
  return drawTable({ head, rows });
}
