import { accessSync, constants, statSync } from "node:fs";
import { dirname, sep } from "node:path";
import { messageOf } from "@kvorum/base";
import { BenchError } from "../bench-error.js";
import type { Flags } from "./flags.js";

export interface ReportPaths {
  readonly json: string;
  readonly html: string;
}

/**
 * Where a report goes. Call it before measuring, so that a wrong path costs no run.
 * @param name the default of both files, without the extension
 * @throws BenchError "USAGE"
 */
export function reportPaths(flags: Flags, name: string): ReportPaths {
  return {
    json: writableFile("json", flags.json ?? `${name}.json`),
    html: writableFile("html", flags.html ?? `${name}.html`),
  };
}

/**
 * Returns `path` if a file can be written there. It opens nothing, so an earlier report stays and
 * the reader of a named pipe sees no early end.
 * @throws BenchError "USAGE"
 */
export function writableFile(flag: string, path: string): string {
  const found = checked(flag, path, () => statSync(path, { throwIfNoEntry: false }));
  if (found?.isDirectory() || path === "" || path.endsWith("/") || path.endsWith(sep)) {
    throw new BenchError("USAGE", `--${flag} ${path} can't be written: name a file`);
  }
  const target = found === undefined ? `${dirname(path)}${sep}` : path;
  checked(flag, path, () => accessSync(target, constants.W_OK));
  return path;
}

/** @throws BenchError "USAGE" unless files can be made in `path` */
export function checkDirectory(flag: string, path: string): void {
  // Without the trailing "/." a plain file would pass.
  checked(flag, path, () => accessSync(`${path || "."}${sep}.`, constants.W_OK));
}

function checked<T>(flag: string, path: string, look: () => T): T {
  try {
    return look();
  } catch (cause) {
    const message = `--${flag} ${path} can't be written: ${messageOf(cause)}`;
    throw new BenchError("USAGE", message, { cause });
  }
}
