import { rmSync } from "node:fs";
import { lstat, mkdtemp, readdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { claimFile, loadEngine } from "@kvorum/backends";
import {
  Archive,
  type ArchiveOptions,
  logSteps,
  type OpenReplica,
  openTarget,
  type Progress,
  parseBackupUrl,
  readKeyFile,
} from "@kvorum/backup";
import { goDuration, systemCode } from "@kvorum/base";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import { ProgressBar } from "@kvorum/base/progress";
import type { OfflineStore } from "@kvorum/server/backup";
import { badArguments, CtlError, failure } from "../../cli/ctl-error.ts";
import { type FlagValues, flag } from "../../cli/flags.ts";
import type { Io } from "../../cli/io.ts";
import { systemText } from "../../output/system-text.ts";
import { consoleLine, consoleWarning } from "../console-line.ts";
import { refuseLinksTo } from "../owner/path-walk.ts";

/** Those that a member has too are named as there. */
export const archiveFlags = {
  timeline: flag.string('Use only this timeline, as "backup list" names it'),
  "backup-key-file": flag.string("File with the backup's encryption key"),
  "backup-s3-endpoint": flag.string("URL of an S3-compatible server"),
  "backup-s3-region": flag.string("Region of the S3 bucket"),
  "backup-s3-path-style": flag.bool("Use path-style S3 URLs, with the bucket in the path"),
  "backup-s3-ca-file": flag.string("CA file to verify the S3 server's certificate"),
} as const;

/** Prefetched objects fail together, and one line says it for all. */
const RETRY_LINE_MS = 1_000;

/** The file in a working directory that is locked while its command runs. */
const CLAIM = "claim";
const WORKSPACE_CONTENT = /^(store\d+|checkpoint-store\d+\..*|snapshot\.db(\.part)?)$/;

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
    const parsed = parseBackupUrl(url);
    // The file target takes a missing directory for an empty one, since a member creates it.
    if (parsed.kind === "file")
      await requireDirectory(parsed.directory, `can't read ${parsed.url}`);
    const keyFile = flags["backup-key-file"];
    const key = keyFile === "" ? undefined : await readKeyFile(nodeFileSystem, keyFile);
    const target = await openTarget(url, {
      endpoint: flags["backup-s3-endpoint"] || undefined,
      region: flags["backup-s3-region"] || undefined,
      usesPathStyle: flags["backup-s3-path-style"],
      caFile: flags["backup-s3-ca-file"] || undefined,
    });
    const archive = new Archive({ target, key, clock: nodeClock, signal, onRetry: retryLog(io) });
    return await work(archive).finally(() => target.close());
  } catch (cause) {
    throw signal.aborted
      ? new CtlError("interrupted", "context canceled")
      : failure("error", cause);
  }
}

function retryLog(io: Io): ArchiveOptions["onRetry"] {
  let lineDueMs = 0;
  return ({ message }, delayMs) => {
    if (nodeClock.nowMs() < lineDueMs) return;
    lineDueMs = nodeClock.nowMs() + RETRY_LINE_MS;
    // A progress bar may be on the line.
    if (io.stderr.isTerminal) io.stderr.write("\r\x1b[K");
    consoleWarning(io, `${message}; retrying in ${goDuration(delayMs)}`);
  };
}

/** @throws CtlError whose message begins with `prefix` */
export async function requireDirectory(path: string, prefix: string): Promise<void> {
  const found = await stat(path).catch((cause: unknown) => {
    const isMissing = systemCode(cause) === "ENOENT";
    const why = isMissing ? `the directory ${path} does not exist` : systemText(cause);
    throw new CtlError("error", `${prefix}: ${why}`, { cause });
  });
  if (!found.isDirectory()) throw new CtlError("error", `${prefix}: ${path} is not a directory`);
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
  refuseLinksTo(parent);
  const directory = await mkdtemp(join(parent, "kvorum-replay-")).catch((cause: unknown) => {
    const reason = systemCode(cause) === "ENOENT" ? "it does not exist" : systemText(cause);
    const why = `can't create a working directory in ${parent}: ${reason}`;
    throw new CtlError("error", `${why}; choose another with --work-dir`, { cause });
  });
  const progress = progressDisplay(io);
  let stores = 0;
  const openReplica: Workspace["openReplica"] = (manifest, content) => {
    const place = { fs: nodeFileSystem, directory: join(directory, `store${++stores}`) };
    return OfflineStore.open(
      { ...place, engine, clock: nodeClock, hasCheckpoint: true },
      manifest,
      content,
    );
  };
  // The stores are not encrypted. A second signal or a crash would skip the orderly removal.
  const removeAtOnce = (): void => {
    try {
      rmSync(directory, { recursive: true, force: true, maxRetries: 2 });
    } catch (error) {
      consoleWarning(io, `can't remove ${directory} yet: ${systemText(error)}`);
    }
  };
  io.interrupted.addEventListener("abort", removeAtOnce);
  process.on("exit", removeAtOnce);
  let release: (() => void) | undefined;
  try {
    await writeFile(join(directory, CLAIM), "");
    release = claimFile(join(directory, CLAIM));
    await removeAbandoned(io, parent);
    return await work({ directory, openReplica, ...progress });
  } finally {
    progress.endProgress();
    // NFS can't remove a directory with an open file.
    release?.();
    await rm(directory, { recursive: true, force: true });
    io.interrupted.removeEventListener("abort", removeAtOnce);
    process.off("exit", removeAtOnce);
  }
}

/** Removes this user's working directories that killed commands have left, with plain values. */
async function removeAbandoned(io: Io, parent: string): Promise<void> {
  const warn = (error: unknown): void => {
    // Another command may be removing the same directory.
    if (systemCode(error) === "ENOENT") return;
    consoleWarning(io, `can't clear ${parent} of old kvorum-replay-*: ${systemText(error)}`);
  };
  const remove = async (directory: string): Promise<void> => {
    const found = await lstat(directory);
    if (!found.isDirectory() || found.uid !== process.geteuid?.()) return;
    // A command claims its directory before it puts anything else there.
    const content = (await readdir(directory)).filter((name) => name !== CLAIM);
    if (content.length === 0 || !content.every((name) => WORKSPACE_CONTENT.test(name))) return;
    const release = claimFile(join(directory, CLAIM));
    if (release === undefined) return;
    release();
    await rm(directory, { recursive: true, force: true });
    consoleLine(io, "removed the temporary store of a killed command", { path: directory });
  };
  for (const name of (await readdir(parent).catch(warn)) ?? []) {
    if (/^kvorum-replay-\w{6}$/.test(name)) await remove(join(parent, name)).catch(warn);
  }
}

function progressDisplay(io: Io): Pick<Workspace, "onProgress" | "endProgress"> {
  let shown: { readonly step: Progress["step"]; readonly bar: ProgressBar } | undefined;
  const log = logSteps(nodeClock, (message, fields) => consoleLine(io, message, fields));
  const endProgress = (): void => {
    shown?.bar.stop();
    shown = undefined;
  };
  const onProgress = ({ step, done, total }: Progress): void => {
    if (step !== shown?.step) {
      endProgress();
      shown = {
        step,
        bar: new ProgressBar(io.stderr, step, step === "base" ? {} : { amount: String }),
      };
    }
    shown.bar.update(done, total);
    if (!io.stderr.isTerminal) log({ step, done, total });
  };
  return { onProgress, endProgress };
}
