// Runs a command on a stopped member's directory, so that the member's user can start there later.
//
// The process takes that user's ids. So every file is the user's from its creation on, whichever
// thread or library makes it and however the process ends, and no link leads to root's files.
//
// That fails if the user can't reach the program or the directory, as under /root or systemd's
// /var/lib/private. The command then runs as the caller, and hands its new files over at the end.
import { closeSync, existsSync, openSync, realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { isEngineName } from "@kvorum/backends";
import { messageOf } from "@kvorum/base";
import type { Io } from "../../cli/io.js";
import { consoleLine } from "../console-line.js";
import {
  directoriesOf,
  filesLockedAway,
  type MemberLocation,
  warnOfCallersFiles,
} from "./member-files.js";
import { NewFiles } from "./new-files.js";
import { type Owner, ownerOf } from "./owner.js";

export interface OwnedMember extends MemberLocation {
  /** The values of --backend and the like. The owner must be able to read their modules. */
  readonly backends: readonly string[];
}

const ENDING_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"] as const;

/** The ids are the whole process's, so nothing else may open files until `work` has settled. */
export async function asOwner<Result>(
  io: Io,
  member: OwnedMember,
  work: () => Promise<Result>,
): Promise<Result> {
  const directory = join(member.dataDir, "member");
  const owner = ownerOf([directory, join(directory, "engine.json")]);
  if (owner === undefined || owner.uid === (process.geteuid?.() ?? owner.uid)) return work();
  let resume: () => void;
  try {
    resume = become(owner, member);
  } catch (error) {
    const message = "can't run as the directory's owner, who gets the new files at the end";
    consoleLine(io, message, { uid: owner.uid, reason: messageOf(error) });
    const newFiles = new NewFiles(owner, directoriesOf(member));
    return withCleanup(work, () => {
      newFiles.handOver();
      warnOfCallersFiles(io, owner, member);
    });
  }
  return work().finally(resume);
}

/**
 * @returns a function that restores the caller's ids
 * @throws if the owner could not do the work; the ids are then unchanged
 */
function become(owner: Owner, member: OwnedMember): () => void {
  if (filesLockedAway(owner, member).length > 0) throw new Error("some files are another user's");
  const paths = [...directoriesOf(member), ...programPaths(member)]
    .filter(existsSync)
    .flatMap((path) => [path, realpathSync(path)]);
  const [uid, gid, groups] = [process.geteuid!(), process.getegid!(), process.getgroups!()];
  process.setgroups!([owner.gid]);
  const resume = (): void => {
    process.seteuid!(uid);
    process.setegid!(gid);
    process.setgroups!(groups);
  };
  try {
    process.setegid!(owner.gid);
    process.seteuid!(owner.uid);
    for (const path of paths) closeSync(openSync(path, "r"));
    return resume;
  } catch (error) {
    resume();
    throw error;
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
