import { join } from "node:path";
import { type Archive, parseBackupUrl, type RestorePoint, restore, timeText } from "@kvorum/backup";
import { nodeClock } from "@kvorum/base/node";
import { checkRestoreOptions } from "@kvorum/server/storage";
import { badArguments } from "../../cli/ctl-error.ts";
import { type FlagValues, flag } from "../../cli/flags.ts";
import type { Io } from "../../cli/io.ts";
import { parseTimeFlag } from "../../cli/parse-time.ts";
import { consoleWarning } from "../console-line.ts";
import { formatOf, utlVerb } from "../context.ts";
import { asOwner } from "../owner/as-owner.ts";
import { warnOfAlarms } from "../restored-alarms.ts";
import {
  restoreFlags,
  restoreMember,
  restoreOptionsOf,
  withDefaultJump,
} from "../snapshot-restore.ts";
import { writeSnapshot } from "../snapshot-save.ts";
import { archiveFlags, withArchive, withWorkspace } from "./archive-access.ts";
import { checkDestinations } from "./check-destinations.ts";

const flags = {
  output: flag.string("The snapshot file to write"),
  // Text, since a script's empty variable or 0 must not mean the newest.
  "to-revision": flag.string("The revision to restore", "newest"),
  "to-time": flag.string(
    "The time to restore: 2027-01-03T14:05Z, @epoch, or 10m for ten minutes ago",
    "newest",
  ),
  "work-dir": flag.string("Where to build a temporary store (default: beside the result)"),
  ...archiveFlags,
  ...restoreFlags,
} as const;

type Given = FlagValues<typeof flags> & { readonly jumps: boolean };

interface Outcome {
  readonly timeline: string;
  readonly revision: number;
  /** The revision of the member in `dataDir`, if --bump-revision has raised it. */
  readonly bumpedRevision: number | undefined;
  /** Null if the backup doesn't know when the cluster had this state. */
  readonly time: string | null;
  readonly replayedEntries: number;
  readonly output: string | undefined;
  readonly dataDir: string | undefined;
}

export const backupRestore = utlVerb({
  name: "restore",
  usage: "restore <url> (--output {file} | --data-dir {output dir}) [options]",
  summary: "Restores a continuous backup to a revision or a time, as a snapshot or a member",
  flags,
  async run(context, call) {
    const { io } = context;
    const format = formatOf(context, { simple: asText, json: JSON.stringify });
    const given = withDefaultJump(call);
    const point = pointOf(given);
    const outcome = await withArchive(io, call, async (archive) => {
      await checkFlags(given, call.flags);
      const work = async () => {
        const workDir = await checkDestinations(call.flags);
        return restoreTo(io, { archive, point }, { ...given, "work-dir": workDir });
      };
      const { "data-dir": dataDir, "wal-dir": walDir, backend } = call.flags;
      if (dataDir === "") return work();
      // The replay runs as the owner too, who must be able to read the snapshot that it makes.
      const url = parseBackupUrl(call.args[0]!);
      const inputs = url.kind === "file" ? [url.directory] : [];
      return asOwner({ dataDir, walDir, backends: [backend], inputs }, work);
    });
    io.stdout.write(`${format(outcome)}\n`);
  },
});

function pointOf({ "to-revision": revision, "to-time": time }: Given): RestorePoint {
  if (revision !== "newest" && time !== "newest") {
    throw badArguments("give --to-revision or --to-time, not both");
  }
  if (time !== "newest") {
    const parsed = parseTimeFlag("to-time", time);
    const timeMs = parsed.kind === "time" ? parsed.timeMs : nodeClock.wallMs() - parsed.agoMs;
    return { kind: "time", timeMs: Math.max(0, Math.floor(timeMs)) };
  }
  if (revision === "newest") return { kind: "newest" };
  if (/^[1-9]\d{0,15}$/.test(revision)) return { kind: "revision", revision: Number(revision) };
  throw badArguments(`--to-revision ${JSON.stringify(revision)} is not a whole number from 1 on`);
}

/** Before the download, which may take minutes. */
async function checkFlags(given: Given, typed: FlagValues<typeof flags>): Promise<void> {
  const { output, "data-dir": dataDir } = given;
  if (output === "" && dataDir === "") throw badArguments("give --output, --data-dir or both");
  if (dataDir !== "") await checkRestoreOptions(await restoreOptionsOf(output, given));
  for (const [name, { initial }] of dataDir === "" ? Object.entries(restoreFlags) : []) {
    if (typed[name as keyof typeof flags] !== initial)
      throw badArguments(`--${name} needs --data-dir`);
  }
}

async function restoreTo(
  io: Io,
  wanted: { readonly archive: Archive; readonly point: RestorePoint },
  given: Given,
): Promise<Outcome> {
  const [output, dataDir] = [given.output || undefined, given["data-dir"] || undefined];
  return withWorkspace(io, given["work-dir"], async (space) => {
    const { replica, timeline, timeMs, replayedEntries } = await restore({
      ...wanted,
      ...space,
      timeline: given.timeline || undefined,
      onWarning(message) {
        space.endProgress();
        consoleWarning(io, message);
      },
    });
    space.endProgress();
    const { revision } = replica;
    const file = output ?? join(space.directory, "snapshot.db");
    try {
      const snapshot = await replica.snapshot();
      await writeSnapshot(io, snapshot, file).finally(() => snapshot.chunks.return());
    } finally {
      await replica.close();
    }
    const member = dataDir === undefined ? undefined : await restoreMember(io, file, given);
    await warnOfAlarms(io, file);
    const bump = given["bump-revision"];
    const bumpedRevision = member && bump > 0 ? member.latestRevision + bump : undefined;
    const time = timeMs === undefined ? null : timeText(timeMs);
    return { timeline, revision, bumpedRevision, time, replayedEntries, output, dataDir };
  });
}

function asText(outcome: Outcome): string {
  const { timeline, revision, bumpedRevision, time, output, dataDir } = outcome;
  const when = time === null ? "whose time is unknown" : `as of ${time}`;
  const where = [output, dataDir].filter((path) => path !== undefined).join(" and ");
  const restored = `Restored revision ${revision}, ${when}, from timeline ${timeline} to ${where}`;
  if (bumpedRevision === undefined) return restored;
  return `${restored}\nBumped the revision of ${dataDir} from ${revision} to ${bumpedRevision} and marked it as compacted`;
}
