import { tmpdir } from "node:os";
import { clockStepText, type VerifyReport, verifyArchive } from "@kvorum/backup";
import { CtlError } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import { consoleWarning } from "../console-line.ts";
import { formatOf, utlVerb } from "../context.ts";
import { archiveFlags, withArchive, withWorkspace } from "./archive-access.ts";
import { clockStepFields } from "./list.ts";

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
    const report = await withArchive(io, call, (archive) =>
      withWorkspace(io, workDir || tmpdir(), (workspace) =>
        verifyArchive({ ...workspace, archive, timeline: timeline || undefined }),
      ),
    );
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
    if (length === 0) return;
    const count = length === 1 ? "1 problem" : `${length} problems`;
    const last = new Map(report.ranges.map((range) => [range.timeline, range.lastRevision]));
    const ends = [...last].map(([name, revision]) => `${revision} in timeline ${name}`).join(", ");
    const rest =
      ends === "" ? "nothing can be restored" : `the last restorable revision is ${ends}`;
    throw new CtlError("error", `the backup has ${count}; ${rest}`);
  },
});

function asText({ ranges, problems, comparedBases }: VerifyReport): string {
  return [
    ...ranges.map(
      ({ timeline, firstRevision, lastRevision }) =>
        `Timeline ${timeline}: revisions ${firstRevision} to ${lastRevision} can be restored.`,
    ),
    `Bases compared with the replay: ${comparedBases}.`,
    ...problems.map(({ message }) => `Problem: ${message}`),
  ].join("\n");
}

function asJson({ ranges, problems, comparedBases, expired, clockSteps }: VerifyReport): string {
  const named = problems.map(({ code, object, message }) => ({ code, object, message }));
  return JSON.stringify({
    ranges,
    comparedBases,
    problems: named,
    ...(expired.length > 0 && { expired }),
    ...clockStepFields(clockSteps),
  });
}
