import {
  type ClockStep,
  clockStepText,
  type Listing,
  listArchive,
  type Owner,
  ownerText,
  restoreText,
  timeText,
  type WindowSummary,
} from "@kvorum/backup";
import { CtlError } from "../../cli/ctl-error.ts";
import { drawTable } from "../../output/table.ts";
import { consoleWarning } from "../console-line.ts";
import { formatOf, utlVerb } from "../context.ts";
import { archiveFlags, withArchive } from "./archive-access.ts";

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
    const listing = await withArchive(io, call, (archive) =>
      listArchive(archive, call.flags.timeline || undefined),
    );
    const { summaries, unfinished, clockSteps, partlySearched } = listing;
    for (const name of unfinished) consoleWarning(io, `${name} has no complete base`);
    for (const name of partlySearched) {
      const rest = '"backup verify" searches all of it';
      consoleWarning(io, `timeline ${name} was searched only in part for clock steps; ${rest}`);
    }
    io.stdout.write(`${format(listing)}\n`);
    for (const step of clockSteps) consoleWarning(io, clockStepText(step));
    // An old timeline in cold storage is no fault, as long as there is one that can be read.
    const canRead = summaries.some(({ problem }) => problem === undefined);
    const problems = listing.ownerProblem ? [listing.ownerProblem.message] : [];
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

/** Absent if there are none. */
export function clockStepFields(steps: readonly ClockStep[]) {
  const clockSteps = steps.map(({ timeline, from, to }) => ({
    timeline,
    fromRevision: from.revision,
    fromTime: timeText(from.timeMs),
    toRevision: to.revision,
    toTime: timeText(to.timeMs),
  }));
  return steps.length === 0 ? {} : { clockSteps };
}

function asJson({ summaries, clockSteps, owner }: Listing): string {
  const windows = summaries.map(fieldsOf);
  return JSON.stringify({
    windows,
    ...clockStepFields(clockSteps),
    ...(owner && ownerFields(owner)),
  });
}

function ownerFields({ cluster, signer, timeMs, isReleased, timeline, restores }: Owner) {
  return {
    owner: { clusterId: cluster.id, signer, lastSign: timeText(timeMs), isReleased, timeline },
    restores: restores.map(({ timeline, revision, stateTimeMs, timeMs }) => ({
      timeline,
      revision,
      stateTime: stateTimeMs === null ? null : timeText(stateTimeMs),
      time: timeText(timeMs),
    })),
  };
}

/** A member without a lasting disk is restored at each start, so the table shows only the last. */
const RESTORES_SHOWN = 5;

function ownerLines(owner: Owner): string[] {
  const { timeline, isReleased, timeMs, restores } = owner;
  const sign = `${isReleased ? "released the archive" : "last gave a sign of life"} at ${timeText(timeMs)}`;
  return [
    `The owner is ${ownerText(owner)}, with timeline ${timeline ?? "unknown"}. It ${sign}.`,
    ...restores.slice(-RESTORES_SHOWN).map((each) => `In ${each.timeline}, ${restoreText(each)}.`),
  ];
}

function asTable({ summaries, owner }: Listing): string {
  const head = ["timeline", "first revision", "first time", "last revision", "last time", "bases"];
  const rows = summaries.map((summary) => {
    const { problem: _, ...fields } = fieldsOf(summary);
    return Object.values(fields).map((value) => String(value ?? "unknown"));
  });
  return [drawTable({ head, rows }), ...(owner ? ownerLines(owner) : [])].join("\n");
}
