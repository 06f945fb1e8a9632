import { BenchError } from "../bench-error.ts";
import { parseMembers, rowAlone } from "../compare/settings.ts";
import { readChangeLog } from "../replay/change-log.ts";
import { withRecording } from "../replay/recording.ts";
import { formatBytes } from "../report/format.ts";
import type { CommandLine } from "./command-line/command-line.ts";
import { loadOptions, roundsOf, scratchOf, targetsOf } from "./command-line/flag-values.ts";
import { measureAndReport } from "./measuring/measure.ts";
import { checkDisk, memberBytesOf } from "./planning/disk-space.ts";
import { interleaved } from "./planning/interleaving.ts";
import { limitArgs, replayPlanner, restorable } from "./planning/own-data.ts";

/**
 * Replays a snapshot's change log on etcd and each engine; returns the exit code.
 * @throws BenchError
 */
export function replay(line: CommandLine): Promise<number> {
  const { snapshot } = line.flags;
  if (snapshot !== undefined) return replayFile(line, snapshot);
  return withRecording((path) => replayFile(line, path));
}

async function replayFile(line: CommandLine, path: string): Promise<number> {
  const { flags } = line;
  const [asked, rounds, plan] = [loadOptions(flags), roundsOf(flags), replayPlanner(line)];
  const [members, another] = parseMembers(flags.members!) as [number, number?];
  if (another !== undefined) {
    throw new BenchError("USAGE", `--members ${flags.members}: a replay takes one size, 1 or 3`);
  }
  const targets = restorable(await targetsOf(flags), flags);
  const changeLog = await readChangeLog(path);
  if (changeLog.steps.length === 0) {
    const reason = changeLog.revisions === 0 ? "it has none" : "its newest writes only delete keys";
    throw new BenchError(
      "USAGE",
      `the history of --snapshot ${path} can't be replayed, since ${reason}. Save a snapshot ` +
        "just before a compaction, or measure on this one's data with compare --snapshot",
    );
  }
  const { rows, described } = plan(changeLog);
  const { storeBytes, records, meanStepBytes } = changeLog;
  const shape = { keyCount: records, keyBytes: 0, valueBytes: meanStepBytes };
  const load = { ...asked, ...shape, ratePerSecond: undefined };
  const directory = scratchOf(flags);
  // The snapshot's private copy takes as much as a store.
  await checkDisk(directory, storeBytes + members * memberBytesOf(load, storeBytes));
  const footprint = { directory, servers: targets.length, load, storeBytes };
  // As in a cluster whose API servers each use their own member.
  const spread = rows((workload) => ({ ...rowAlone(workload), side: "all" }));
  const source = flags.snapshot ? "A snapshot" : "The recording of a Kubernetes control plane";
  return measureAndReport(line, {
    kind: "replay",
    load,
    targets,
    settings: await interleaved([{ members, rows: spread }], footprint),
    snapshotPath: path,
    isSnapshotPublic: flags.snapshot === undefined,
    watchesMemory: true,
    // After a wrong response the bench no longer knows what the server should hold.
    dropsFailed: true,
    moreArgs: limitArgs(changeLog.stepBytesMax),
    described: {
      data: `${source}, ${formatBytes(storeBytes)} with its history`,
      ...described,
      rounds,
      members,
      transport: flags.tls ? "TLS" : "plain text",
    },
  });
}
