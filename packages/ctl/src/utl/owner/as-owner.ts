// Runs a command on a stopped member's directory, so that the member's user can start there later,
// and so that no link of that user's lets root write or remove anything for it.
//
// The process takes that user's ids. So every file is the user's from its creation on, whichever
// thread or library makes it and however the process ends, and the kernel checks every link. If the
// user can't reach the program or the directory, as under /root or systemd's /var/lib/private, the
// process also keeps root's right to read.
//
// Where that fails too, or some of the member's files are root's, the command runs as the caller,
// and hands its new files over at the end. Links are then checked only before it begins.
import { closeSync, constants, openSync, realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { isEngineName } from "@kvorum/backends";
import { messageOf, systemCode } from "@kvorum/base";
import type { Io } from "../../cli/io.js";
import { consoleLine } from "../console-line.js";
import {
  directoriesOf,
  type MemberLocation,
  surveyMember,
  warnOfCallersFiles,
} from "./member-files.js";
import { NewFiles } from "./new-files.js";
import { refuseLinks } from "./refuse-links.js";
import { takeIds, takeIdsAndRead } from "./take-ids.js";

export interface OwnedMember extends MemberLocation {
  /** The values of --backend and the like. The command must be able to read their modules. */
  readonly backends: readonly string[];
  /** Other files that the command reads, such as a snapshot. */
  readonly inputs?: readonly string[];
}

const ENDING_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;

/**
 * Every command that changes or locks a data directory does all of that inside `work`. The ids are
 * the whole process's, so nothing else may open files until `work` has settled.
 * @throws CtlError for a link that root must not follow
 */
export async function asOwner<Result>(
  io: Io,
  member: OwnedMember,
  work: () => Promise<Result>,
): Promise<Result> {
  const { owner, lockedAway, unsafeLinks } = surveyMember(member);
  const { leading, used, stray } = unsafeLinks;
  refuseLinks(leading);
  if (owner === undefined || owner.uid === (process.geteuid?.() ?? owner.uid)) {
    refuseLinks([...used, ...stray]);
    return work();
  }
  let reason = "some files are another user's";
  for (const take of lockedAway.length === 0 ? [takeIds, takeIdsAndRead] : []) {
    // A link could have root's file copied into one of the owner's.
    if (take === takeIdsAndRead) refuseLinks(used);
    let resume: (() => void) | undefined;
    try {
      resume = await take(owner);
      requireReadable(member);
    } catch (error) {
      resume?.();
      reason = messageOf(error);
      continue;
    }
    return work().finally(resume);
  }
  refuseLinks([...used, ...stray]);
  const message = "can't run as the directory's owner, who gets the new files at the end";
  consoleLine(io, message, { uid: owner.uid, reason });
  const newFiles = new NewFiles(owner, directoriesOf(member));
  return withCleanup(work, () => {
    newFiles.handOver();
    warnOfCallersFiles(io, owner, member);
  });
}

/** @throws the system's error if a permission is lacking. The command reports all other errors. */
function requireReadable(member: OwnedMember): void {
  const paths = [...directoriesOf(member), ...(member.inputs ?? []), ...programPaths(member)];
  for (const path of paths) {
    try {
      // Some libraries resolve links and relative paths themselves. A pipe must not block.
      for (const each of [path, realpathSync(path)]) {
        closeSync(openSync(each, constants.O_RDONLY | constants.O_NONBLOCK));
      }
    } catch (error) {
      if (["EACCES", "EPERM", undefined].includes(systemCode(error))) throw error;
    }
  }
}

/** An engine's package and RocksDB's library are also looked up from the working directory. */
function programPaths({ backends }: OwnedMember): string[] {
  const modules = backends.flatMap((backend) => {
    const [name = ""] = backend.split("?", 1);
    return name === "etcd" || isEngineName(name) ? [] : [backend, name];
  });
  const packages = createRequire(resolve("package.json")).resolve.paths("any") ?? [];
  return [fileURLToPath(import.meta.url), ...modules, ...packages];
}

/** Runs `cleanUp` when `work` settles, and also if a signal or an exit ends the process first. */
async function withCleanup<Result>(
  work: () => Promise<Result>,
  cleanUp: () => void,
): Promise<Result> {
  const finish = (): void => {
    process.off("exit", finish);
    for (const signal of ENDING_SIGNALS) process.off(signal, onSignal);
    cleanUp();
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    // Another listener means that the command handles the signal, and `work` will settle.
    if (process.listenerCount(signal) > 1) return;
    finish();
    process.kill(process.pid, signal);
  };
  process.on("exit", finish);
  for (const signal of ENDING_SIGNALS) process.prependListener(signal, onSignal);
  return work().finally(finish);
}
