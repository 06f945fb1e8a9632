import { tmpdir } from "node:os";
import {
  BackupError,
  clockStepText,
  type Forecast,
  forecastRestore,
  type VerifyReport,
  verifyArchive,
} from "@kvorum/backup";
import { CtlError } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import { consoleWarning } from "../console-line.ts";
import { formatOf, utlVerb } from "../context.ts";
import { archiveFlags, withArchive, withWorkspace } from "./archive-access.ts";
import { clockStepFields } from "./list.ts";

type Report = VerifyReport & Forecast;

export const backupVerify = utlVerb({
  name: "verify",
  usage: "verify <url> [options]",
  summary: "Replays a continuous backup, and compares the result with each base",
  flags: {
    ...archiveFlags,
    "work-dir": flag.string("Where to build two temporary stores (default: $TMPDIR)"),
  },
  async run(context, call) {
    const { io } = context;
    const { timeline, "work-dir": workDir } = call.flags;
    const format = formatOf(context, { simple: asText, json: asJson });
    const report = await withArchive(io, call, async (archive): Promise<Report> => {
      const verified = await withWorkspace(io, workDir || tmpdir(), (workspace) =>
        verifyArchive({ ...workspace, archive, timeline: timeline || undefined }),
      );
      return { ...verified, ...withReplay(await forecastRestore(archive), verified) };
    });
    for (const name of report.unfinished) consoleWarning(io, `${name} has no complete base`);
    for (const name of report.expired) {
      const unchecked =
        "its newer objects are unchecked; raise --backup-retention, or verify a copy";
      consoleWarning(
        io,
        `all that was verified of ${name} has expired meanwhile, and ${unchecked}`,
      );
    }
    io.stdout.write(`${format(report)}\n`);
    for (const step of report.clockSteps) consoleWarning(io, clockStepText(step));
    const { length } = report.problems;
    // An archive without an owner may never have been meant for such a restore.
    const isBlocked = report.hasOwner && report.outcome instanceof BackupError && !timeline;
    if (length === 0 && isBlocked) throw new CtlError("error", "a restore at a start would wait");
    if (length === 0) return;
    const count = length === 1 ? "1 problem" : `${length} problems`;
    const last = new Map(report.ranges.map((range) => [range.timeline, range.lastRevision]));
    const ends = [...last].map(([name, revision]) => `${revision} in timeline ${name}`).join(", ");
    const rest =
      ends === "" ? "nothing can be restored" : `the last restorable revision is ${ends}`;
    throw new CtlError("error", `the backup has ${count}; ${rest}`);
  },
});

/** The forecast reads only the timeline's end. The replay shows whether that can be reached. */
function withReplay(forecast: Forecast, { ranges, problems }: VerifyReport): Forecast {
  const { outcome } = forecast;
  if (outcome instanceof BackupError) return forecast;
  const problem = problems.findLast(({ object }) => object?.startsWith(outcome.end.window));
  const last = ranges.findLast(({ timeline }) => timeline === outcome.timeline);
  // A running cluster has moved the end since the replay, but not past a broken object.
  const isReached = last !== undefined && last.lastRevision >= outcome.revision;
  return problem && !isReached ? { ...forecast, outcome: problem } : forecast;
}

function asText({ ranges, problems, comparedBases, outcome }: Report): string {
  return [
    ...ranges.map(
      ({ timeline, firstRevision, lastRevision }) =>
        `Timeline ${timeline}: revisions ${firstRevision} to ${lastRevision} can be restored.`,
    ),
    `Bases compared with the replay: ${comparedBases}.`,
    ...problems.map(({ message }) => `Problem: ${message}`),
    outcome instanceof BackupError
      ? `A restore at a start would wait for a person: ${outcome.message}.`
      : `A restore at a start would take revision ${outcome.revision} of timeline ${outcome.timeline}.`,
  ].join("\n");
}

function asJson(report: Report): string {
  const { ranges, problems, comparedBases, expired, clockSteps, outcome } = report;
  const named = problems.map(({ code, object, message }) => ({ code, object, message }));
  return JSON.stringify({
    ranges,
    comparedBases,
    problems: named,
    restoreAtStart:
      outcome instanceof BackupError
        ? { goesAhead: false, reason: outcome.message }
        : { goesAhead: true, timeline: outcome.timeline, revision: outcome.revision },
    ...(expired.length > 0 && { expired }),
    ...clockStepFields(clockSteps),
  });
}
