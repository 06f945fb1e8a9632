import { goQuote } from "@kvorum/base";
import { Revert, type RevertPlan } from "@kvorum/base/keyspace";
import { ClientError } from "@kvorum/client";
import { badArguments, CtlError, errorText } from "../../cli/ctl-error.ts";
import { type FlagValues, flag } from "../../cli/flags.ts";
import { readLines } from "../../cli/io.ts";
import { warn } from "../../cli/warn.ts";
import { clusterEndpoints } from "../cluster-endpoints.ts";
import { type CtlContext, ctlVerb } from "../context.ts";
import { escapedFlag, keyArgument } from "./key-argument.ts";
import { counted } from "./report.ts";
import { resumeCommand } from "./resume-command.ts";
import { planText, RevertReport } from "./revert-report.ts";
import { currentRevision, isRefusal, PAGE_BYTES_MAX, revertStore, spanOf } from "./revert-store.ts";
import { parseToTime, revisionAtTime } from "./revision-at-time.ts";

const revertFlags = {
  prefix: flag.bool("revert all keys with this prefix"),
  "to-revision": flag.int("the revision to revert to"),
  "to-time": flag.string(
    "the time to revert to: with a zone, such as 2027-01-03T14:05+01:00 or @1798981500, or an age such as 10m",
  ),
  yes: flag.bool("don't ask for confirmation", false, { shorthand: "y" }),
  resume: flag.string("continue an interrupted revert, with the value that it printed"),
  cluster: flag.bool("ask all members of the cluster for the revision at --to-time"),
  escaped: escapedFlag,
} as const;

export const revert = ctlVerb({
  name: "revert",
  needsFullName: true,
  usage: "revert [options] <key> (--to-revision N | --to-time T)",
  dataArgs: 1,
  summary: "Reverts a key or prefix to an earlier state, by writing new revisions",
  flags: revertFlags,
  async run(context, { args, flags }) {
    const { key, time, resumed } = readArguments(args, flags);
    const report = new RevertReport(context);
    const client = await context.client(context.endpoints, { receiveBytesMax: PAGE_BYTES_MAX });
    const timeout = { timeoutMs: context.timeoutMs };
    const span = spanOf(keyArgument(key, flags), flags);
    const target = time
      ? await revisionAtTime(
          context,
          await context.client(await clusterEndpoints(context, flags)),
          time,
        )
      : { revision: flags["to-revision"] };
    const toRevision = target.revision;
    const current = await currentRevision(client, span, timeout);
    const { plannedAt = current, position = 0 } = resumed ?? {};
    const newest = Math.max(toRevision, plannedAt);
    if (newest > current) {
      throw new CtlError(
        "error",
        `revision ${newest} is in the future: the store is at ${current}`,
      );
    }
    const store = revertStore(client, timeout);
    const work = new Revert(store, { ...span, toRevision, plannedAt, position });
    const command = () =>
      resumeCommand(context, {
        key,
        prefix: flags.prefix,
        escaped: flags.escaped,
        toRevision,
        plannedAt,
        ...work.progress,
      });
    await store.read({ ...span, revision: toRevision, limit: 1 }).catch((cause: unknown) => {
      throw isRefusal(cause, "compacted") ? compacted({ toRevision, written: 0 }, cause) : cause;
    });
    report.begin({ ...target, plannedAt });
    try {
      await planAndApply(context, { work, report, command, isConfirmed: flags.yes });
    } catch (cause) {
      const isCompacted = isRefusal(cause, "compacted");
      report.end(work.progress, { finished: false, ...(isCompacted ? {} : { resume: command() }) });
      if (isCompacted) throw compacted({ toRevision, ...work.progress }, cause);
      if (!(cause instanceof ClientError) || !report.hasPlan) throw cause;
      const help = `The revert is not finished. To resume it:\n  ${command()}\n`;
      throw new CtlError("error", errorText(cause), { cause, help });
    }
    report.end(work.progress, { finished: true });
    const failed = work.progress.conflict + work.progress["too-large"];
    if (failed > 0) throw new CtlError("error", `${counted(failed, "key")} could not be reverted`);
  },
});

interface Steps {
  readonly work: Revert;
  readonly report: RevertReport;
  readonly command: () => string;
  readonly isConfirmed: boolean;
}

async function planAndApply(context: CtlContext, steps: Steps): Promise<void> {
  const { work, report, command, isConfirmed } = steps;
  const { io } = context;
  const plan = await work.plan((key, action) => report.key(key, action));
  report.plan(plan);
  if (plan.transactions === 0) return;
  if (!isConfirmed && !(await confirms(context, plan))) {
    const help = `To carry out this plan:\n  ${command()}\n`;
    throw new CtlError("error", "nothing was written: it needs a confirmation or --yes", { help });
  }
  // A process that is killed can't print it afterwards.
  if (plan.transactions > 1)
    io.stderr.write(`If this is cut off, resume it with:\n  ${command()}\n`);
  const isDone = await work.apply((key, problem) => report.problem(key, problem), io.interrupted);
  if (!isDone) {
    const help = `To resume it:\n  ${command()}\n`;
    throw new CtlError("interrupted", "the revert was interrupted", { help });
  }
  if (plan.transactions === 1 && work.progress.transactions > 1) {
    warn(io, "the server's --max-request-bytes made several transactions necessary");
  }
}

async function confirms({ io, display }: CtlContext, plan: RevertPlan): Promise<boolean> {
  if (io.isInputTerminal !== true) return false;
  const isPlanShown = display.format !== "json" && io.stdout.isTerminal;
  io.stderr.write(`${isPlanShown ? "" : `\n${planText(plan)}\n`}Revert? [y/N] `);
  const { value = "" } = await readLines(io.stdin).next();
  return /^y(es)?$/i.test(value.trim());
}

/** @throws CtlError "badArguments" */
function readArguments(args: readonly string[], flags: FlagValues<typeof revertFlags>) {
  const [key] = args;
  const { "to-revision": revision, "to-time": time, resume } = flags;
  if (
    key === undefined ||
    args.length > 1 ||
    (keyArgument(key, flags).length === 0 && !flags.prefix)
  ) {
    throw badArguments('revert command needs one argument: a key, or a prefix ("" for all keys)');
  }
  if (revision < 0 || (revision === 0) === (time === "")) {
    throw badArguments("revert command needs either --to-revision, from 1 on, or --to-time");
  }
  if (resume === "") return { key, time: time === "" ? undefined : parseToTime(time) };
  const [, plannedAt = 0, position = 0] = /^(\d{1,16}):(\d{1,16})$/.exec(resume)?.map(Number) ?? [];
  if (revision === 0 || plannedAt < revision) {
    const remedy = "use the whole command that the interrupted revert printed";
    throw badArguments(`--resume ${goQuote(resume)} doesn't fit --to-revision: ${remedy}`);
  }
  return { key, resumed: { plannedAt, position } };
}

function compacted(at: { readonly toRevision: number; readonly written: number }, cause: unknown) {
  const done =
    at.written === 0
      ? "Nothing was written"
      : `Only ${counted(at.written, "key")} got the old state`;
  const text =
    `revision ${at.toRevision} has been compacted, so its state can't be read any more. ` +
    `${done}. Choose a later revision, or restore a backup`;
  return new CtlError("error", text, { cause });
}
