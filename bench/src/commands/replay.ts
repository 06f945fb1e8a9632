import { BenchError } from "../bench-error.ts";
import { parseMembers, rowAlone } from "../compare/settings.ts";
import { readChangeLog } from "../replay/change-log.ts";
import { withRecording } from "../replay/recording.ts";
import { formatBytes, formatWhole } from "../report/format.ts";
import { planGrowth } from "../snapshot/growth.ts";
import type { CommandLine } from "./command-line/command-line.ts";
import {
  bytesOf,
  loadOptions,
  roundsOf,
  scratchOf,
  targetsOf,
} from "./command-line/flag-values.ts";
import { measureAndReport } from "./measuring/measure.ts";
import { checkDisk, memberBytesOf } from "./planning/disk-space.ts";
import { interleaved } from "./planning/interleaving.ts";
import { limitArgs, replayPlanner, restorable } from "./planning/own-data.ts";

/** What a record takes beside its key and value: revisions, and the header of a page's entry. */
const RECORD_BYTES = 50;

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
  const sizeBytes = flags.size === undefined ? undefined : bytesOf(flags, "size");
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
  const ownBytes = changeLog.storeBytes;
  if (sizeBytes !== undefined && sizeBytes < ownBytes) {
    throw new BenchError(
      "USAGE",
      `--size ${flags.size} is less than the snapshot's ${formatBytes(ownBytes)} of keys and ` +
        "values: a replay only adds keys, so give a larger size or none",
    );
  }
  const growth = await planGrowth(path, (sizeBytes ?? ownBytes) - ownBytes);
  if (sizeBytes !== undefined && growth.keys.size === 0) {
    throw new BenchError("USAGE", `--size ${flags.size}: the snapshot has no key left to copy`);
  }
  const { rows, described } = plan(changeLog, growth);
  const keyCount = changeLog.records + growth.copies;
  const storeBytes = ownBytes + growth.copiedBytes + RECORD_BYTES * keyCount;
  const shape = { keyCount, keyBytes: 0, valueBytes: changeLog.meanStepBytes };
  const load = { ...asked, ...shape, ratePerSecond: undefined };
  const directory = scratchOf(flags);
  // The snapshot's private copy takes as much as a store.
  await checkDisk(directory, storeBytes + members * memberBytesOf(load, storeBytes));
  const footprint = { directory, servers: targets.length, load, storeBytes };
  // As in a cluster whose API servers each use their own member.
  const spread = rows((workload) => ({ ...rowAlone(workload), side: "all" }));
  const source = flags.snapshot ? "A snapshot" : "The recording of a Kubernetes control plane";
  const grown =
    `, grown to ${formatBytes(ownBytes + growth.copiedBytes)} by ` +
    `${formatWhole(growth.copies)} copies of its keys`;
  return measureAndReport(line, {
    kind: "replay",
    load,
    targets,
    settings: await interleaved([{ members, rows: spread }], footprint),
    snapshotPath: path,
    growth,
    isSnapshotPublic: flags.snapshot === undefined,
    watchesMemory: true,
    // After a wrong response the bench no longer knows what the server should hold.
    dropsFailed: true,
    moreArgs: limitArgs(changeLog.stepBytesMax),
    described: {
      data: `${source}, ${formatBytes(ownBytes)} with its history${growth.copies ? grown : ""}`,
      ...described,
      rounds,
      members,
      transport: flags.tls ? "TLS" : "plain text",
    },
  });
}
