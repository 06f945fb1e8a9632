import { shellWord } from "@kvorum/base";
import { type DataDirPaths, isWalApart } from "./data-dir-paths.ts";

/** The command that salvages a member's data, for a message. */
export function acceptCommand(paths: DataDirPaths): string {
  const walFlag = isWalApart(paths) ? ` --wal-dir ${shellWord(paths.walDirectory)}` : "";
  return `kvorumutl accept --data-dir ${shellWord(paths.path)}${walFlag}`;
}
