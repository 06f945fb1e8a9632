import { lstatSync, readdirSync, type Stats } from "node:fs";
import { basename, join } from "node:path";
import { systemCode } from "@kvorum/base";
import type { Io } from "../../cli/io.js";
import { consoleWarning } from "../console-line.js";
import { chownCommand, mayWrite, type Owner, statIfVisible } from "./owner.js";

export interface MemberLocation {
  readonly dataDir: string;
  /** Undefined or empty without --wal-dir. */
  readonly walDir?: string | undefined;
}

const STORE = /^db(-[0-9a-f]+)?$/;
/** What a start must open outside the store. People keep their own files there, too. */
const NEEDED = /^(engine\.json|lock|db)$|\.(wal|snap)$/;

/** The directories in which a member has files. Each may be a link or a mount. */
export function directoriesOf({ dataDir, walDir }: MemberLocation): string[] {
  const member = join(dataDir, "member");
  const stores = namesIn(member).filter((name) => STORE.test(name));
  const inside = ["snap", ...stores].map((name) => join(member, name));
  return [member, walDir || join(member, "wal"), ...inside];
}

/** The member's files and directories that its user can't write, as root's commands once left them. */
export function filesLockedAway(owner: Owner, location: MemberLocation): Stats[] {
  const files = directoriesOf(location).flatMap((directory) => {
    const isStore = STORE.test(basename(directory));
    const inside = namesIn(directory)
      .filter((name) => isStore || NEEDED.test(name))
      .map((name) => lstatSync(join(directory, name), { throwIfNoEntry: false }))
      .filter((file) => file?.isFile() && file.nlink === 1);
    return [statIfVisible(directory), ...inside];
  });
  return files.filter((file): file is Stats => file !== undefined && !mayWrite(owner, file));
}

/** Prints the command that lets the member start, if the caller has any of its files. */
export function warnOfCallersFiles(io: Io, owner: Owner, location: MemberLocation): void {
  if (!filesLockedAway(owner, location).some(({ uid }) => uid === process.geteuid?.())) return;
  const { dataDir, walDir } = location;
  const command = chownCommand(owner, walDir ? [dataDir, walDir] : [dataDir]);
  consoleWarning(io, `some files belong to you, not to the directory's owner; run ${command}`);
}

/** What is wrong with a directory is reported by the command that uses it. */
function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    return [];
  }
}
