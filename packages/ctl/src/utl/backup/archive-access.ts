import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { loadEngine } from "@kvorum/backends";
import { Archive, type OpenReplica, openTarget, type Progress, readKeyFile } from "@kvorum/backup";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import { ProgressBar } from "@kvorum/base/progress";
import type { OfflineStore } from "@kvorum/server/backup";
import { badArguments, CtlError, failure } from "../../cli/ctl-error.js";
import { type FlagValues, flag } from "../../cli/flags.js";
import type { Io } from "../../cli/io.js";
import { systemText } from "../../output/system-text.js";
import { consoleLine } from "../console-line.js";

/** Those that a member has too are named as there. */
export const archiveFlags = {
  timeline: flag.string('Use only this timeline, as "backup list" names it'),
  "backup-key-file": flag.string("The file with the key that the backup is encrypted with"),
  "backup-s3-endpoint": flag.string("URL of an S3-compatible server"),
  "backup-s3-region": flag.string("The bucket's region"),
  "backup-s3-path-style": flag.bool("Put the bucket in the path, not in the host name"),
  "backup-s3-ca-file": flag.string("CAs that may sign the S3 server's certificate"),
} as const;

/** How often progress is logged where no terminal shows a bar. */
const PROGRESS_LINE_MS = 10_000;

/** Runs `work` on the archive that the only argument names. @throws CtlError */
export async function withArchive<Result>(
  io: Io,
  { args, flags }: { args: readonly string[]; flags: FlagValues<typeof archiveFlags> },
  work: (archive: Archive) => Promise<Result>,
): Promise<Result> {
  const [url] = args;
  if (url === undefined || args.length > 1) {
    throw badArguments("expected one argument: file:///DIR or s3://BUCKET/PREFIX");
  }
  const { interrupted: signal } = io;
  try {
    const keyFile = flags["backup-key-file"];
    const key = keyFile === "" ? undefined : await readKeyFile(nodeFileSystem, keyFile);
    const target = await openTarget(url, {
      endpoint: flags["backup-s3-endpoint"] || undefined,
      region: flags["backup-s3-region"] || undefined,
      usesPathStyle: flags["backup-s3-path-style"],
      caFile: flags["backup-s3-ca-file"] || undefined,
    });
    const archive = new Archive({ target, key, clock: nodeClock, signal });
    return await work(archive).finally(() => target.close());
  } catch (cause) {
    throw signal.aborted
      ? new CtlError("interrupted", "context canceled")
      : failure("error", cause);
  }
}

export interface Workspace {
  /** Private to this command, and removed afterwards. */
  readonly directory: string;
  readonly openReplica: OpenReplica<OfflineStore>;
  readonly onProgress: (progress: Progress) => void;
  /** Takes the bar off the terminal, before other output. */
  readonly endProgress: () => void;
}

/** Runs `work` with a temporary directory in `parent`, for the stores that replay builds. */
export async function withWorkspace<Result>(
  io: Io,
  parent: string,
  work: (workspace: Workspace) => Promise<Result>,
): Promise<Result> {
  // It brings much of the server along, which the other verbs don't need.
  const { OfflineStore } = await import("@kvorum/server/backup");
  const engine = await loadEngine("lmdb");
  const directory = await mkdtemp(join(parent, "kvorum-replay-")).catch((cause: unknown) => {
    const why = `can't create a working directory in ${parent}: ${systemText(cause)}`;
    throw new CtlError("error", `${why}; choose another with --work-dir`, { cause });
  });
  const progress = progressDisplay(io);
  let stores = 0;
  const openReplica: Workspace["openReplica"] = (manifest, content) => {
    const place = { fs: nodeFileSystem, directory: join(directory, `store${++stores}`) };
    return OfflineStore.open({ ...place, engine, clock: nodeClock }, manifest, content);
  };
  try {
    return await work({ directory, openReplica, ...progress });
  } finally {
    progress.endProgress();
    await rm(directory, { recursive: true, force: true });
  }
}

function progressDisplay(io: Io): Pick<Workspace, "onProgress" | "endProgress"> {
  let shown: { readonly step: Progress["step"]; readonly bar: ProgressBar } | undefined;
  let lineDueMs = 0;
  const endProgress = (): void => {
    shown?.bar.stop();
    shown = undefined;
  };
  const onProgress = ({ step, done, total }: Progress): void => {
    const isBase = step === "base";
    if (step !== shown?.step) {
      endProgress();
      shown = { step, bar: new ProgressBar(io.stderr, step, isBase ? undefined : String) };
      lineDueMs = 0;
    }
    shown.bar.update(done, total);
    if (io.stderr.isTerminal || nodeClock.nowMs() < lineDueMs) return;
    lineDueMs = nodeClock.nowMs() + PROGRESS_LINE_MS;
    if (isBase) consoleLine(io, "loading a base", { bytes: done, of: total });
    else consoleLine(io, "replaying the log", { revisions: done, of: total });
  };
  return { onProgress, endProgress };
}
