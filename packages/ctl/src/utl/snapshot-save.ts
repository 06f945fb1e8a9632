import { realpath } from "node:fs/promises";
import { dirname, join, resolve, sep } from "node:path";
import type { BoltStream } from "@kvorum/backends/boltfile";
import { nodeClock } from "@kvorum/base/node";
import type { ExportOptions, ExportReport } from "@kvorum/server/offline";
import { badArguments, CtlError, failure } from "../cli/ctl-error.ts";
import { flag } from "../cli/flags.ts";
import type { Io } from "../cli/io.ts";
import { refuseSpecialFile, writeSnapshotFile } from "../output/snapshot-file.ts";
import { consoleProgress, consoleWarning } from "./console-line.ts";
import { utlVerb } from "./context.ts";
import { asOwner } from "./owner/as-owner.ts";
import { refuseLinksTo } from "./owner/path-walk.ts";
import { backendFlag, lockWithin, stoppedMember } from "./stopped-member.ts";

/** etcdutl has no such verb: etcd's data directory holds a db file that can be copied. */
export const snapshotSave = utlVerb({
  name: "save",
  usage: "save <filename> --data-dir {member's dir} [options]",
  summary: "Saves the data of a stopped member to a snapshot file",
  flags: {
    "data-dir": flag.string("Required. Path to the member's data directory"),
    "wal-dir": flag.string("Path to the WAL directory (use --data-dir if none given)"),
    backend: backendFlag,
    "work-dir": flag.string(
      "Where to apply the WAL to a copy of the store (default: in --data-dir)",
    ),
    "accept-wal-loss": flag.bool("Save what is readable even if the WAL is lost or corrupt"),
  },
  async run(context, { args, flags }) {
    const { io } = context;
    const [path] = args;
    if (path === undefined || args.length !== 1) {
      throw badArguments("snapshot save expects one argument <filename>");
    }
    const place = stoppedMember(context, flags);
    await refuseOwnFile(path, [join(place.dataDir, "member"), flags["wal-dir"]]);
    try {
      refuseLinksTo(dirname(path));
      await refuseSpecialFile(path);
      const walDir = flags["wal-dir"];
      const member = { dataDir: place.dataDir, walDir, backends: [flags.backend] };
      const lock = (directory: string) =>
        lockWithin(directory, context.flags.timeout, io.interrupted);
      const workDir = flags["work-dir"] || undefined;
      if (workDir !== undefined) refuseLinksTo(workDir);
      let loss: Error | undefined;
      const onLoss = (reason: Error): void => {
        if (!flags["accept-wal-loss"]) throw lostWal(reason);
        loss ??= reason;
      };
      const replay = { lock, walDir, workDir, onLoss, clock: nodeClock, signal: io.interrupted };
      // It brings much of the server along, which the other verbs don't need.
      const { exportStore } = await import("@kvorum/server/offline");
      const report = await saveStore(io, path, (take) =>
        asOwner(member, () => exportStore({ ...place, ...replay, take })),
      );
      warnOfLog(io, report, loss);
    } catch (cause) {
      throw failure("error", cause);
    }
    io.stdout.write(`Snapshot saved at ${path}\n`);
  },
});

/** The snapshot could take the place of one of the member's files. */
async function refuseOwnFile(path: string, places: readonly (string | undefined)[]): Promise<void> {
  // A missing directory is reported by the later steps.
  const real = (directory: string) => realpath(directory).catch(() => resolve(directory));
  const parents = [resolve(dirname(path)), await real(dirname(path))];
  for (const place of places) {
    if (!place) continue;
    const starts = [resolve(place), await real(place)].map((each) => each + sep);
    if (!parents.some((parent) => starts.some((start) => (parent + sep).startsWith(start))))
      continue;
    throw badArguments(`${path} is among the member's own files in ${place}; choose another path`);
  }
}

/**
 * Creates the file before the store is opened, and renames it after the store is closed. So the file
 * is the caller's, and may be in a directory that the store's owner can't enter.
 */
async function saveStore(
  io: Io,
  path: string,
  exportTo: (take: ExportOptions["take"]) => Promise<ExportReport>,
): Promise<ExportReport> {
  const { interrupted } = io;
  let exporting!: Promise<ExportReport>;
  await writeSnapshotFile(path, async function* () {
    const { promise: taken, resolve: finishTaking } = Promise.withResolvers<void>();
    const snapshot = await new Promise<BoltStream>((resolve, reject) => {
      exporting = exportTo((snapshot) => {
        resolve(snapshot);
        return taken;
      });
      exporting.catch((error: unknown) => reject(interrupted.aborted ? canceled() : error));
    });
    try {
      yield* withProgress(io, snapshot, interrupted);
    } finally {
      finishTaking();
      await exporting;
    }
  });
  return exporting;
}

export function writeSnapshot(io: Io, snapshot: BoltStream, path: string): Promise<void> {
  // Requested only now: until there is a file to remove, a signal may simply end the process.
  const { interrupted } = io;
  return writeSnapshotFile(path, () => withProgress(io, snapshot, interrupted));
}

async function* withProgress(
  io: Io,
  { chunks, memory, totalBytes }: BoltStream,
  interrupted: AbortSignal,
): AsyncIterable<Uint8Array> {
  using bar = consoleProgress(io, "snapshot");
  let doneBytes = 0;
  for await (const chunk of chunks) {
    if (interrupted.aborted) throw canceled();
    yield chunk;
    doneBytes += chunk.length;
    memory.give(chunk);
    bar.update(doneBytes, totalBytes);
  }
}

function canceled(): CtlError {
  return new CtlError("interrupted", "context canceled");
}

function lostWal(cause: Error): CtlError {
  const remedy =
    "If the WAL is kept elsewhere, give --wal-dir. To save what is readable, without the writes " +
    "after it, add --accept-wal-loss";
  return new CtlError("error", `the WAL is lost or corrupt: ${cause.message}. ${remedy}`, {
    cause,
  });
}

function warnOfLog(io: Io, { index, commit }: ExportReport, loss: Error | undefined): void {
  if (commit < index) {
    const kept = `the snapshot includes the entries ${commit + 1} to ${index} of the WAL's tail`;
    consoleWarning(io, `${kept}, which may never have been acknowledged`);
  }
  if (loss === undefined) return;
  const ends = `the snapshot ends with entry ${index} of the log`;
  consoleWarning(io, `${ends}, and lacks later writes, if there were any: ${loss.message}`);
}
