import { accessSync, constants, existsSync, mkdirSync, statSync } from "node:fs";
import { dirname, resolve, sep } from "node:path";
import { messageOf } from "@kvorum/base";
import { BenchError } from "../../bench-error.ts";
import type { Flags } from "./flags.ts";

/** Call it before measuring, so that a wrong path costs no run. @throws BenchError "USAGE" */
export function checkPaths(flags: Flags): void {
  const directory = flags["scratch-dir"];
  if (directory !== undefined) {
    // Without the trailing "/." a plain file would pass.
    checked("scratch-dir", directory, () =>
      accessSync(`${directory || "."}${sep}.`, constants.W_OK),
    );
  }
  const profiles = flags["cpu-profile"];
  if (profiles !== undefined) {
    checked("cpu-profile", profiles, () => mkdirSync(profiles, { recursive: true }));
  }
  // These files are only read, even if a slip names one as an output.
  const { snapshot, metrics, baseline, from } = flags;
  const inputs = Object.entries({ snapshot, "metrics page": metrics, baseline, report: from });
  for (const flag of ["json", "html", "csv", "markdown", "chart"] as const) {
    const path = flags[flag];
    if (path === undefined) continue;
    writableFile(flag, path);
    for (const [what, paths = []] of inputs) {
      if (![paths].flat().map(identityOf).includes(identityOf(path))) continue;
      throw new BenchError("USAGE", `--${flag} ${path} is the ${what}: name another file`);
    }
  }
}

function identityOf(path: string): string {
  const found = existsSync(path) ? statSync(path) : undefined;
  return found === undefined ? resolve(path) : `${found.dev} ${found.ino}`;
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

function checked<T>(flag: string, path: string, look: () => T): T {
  try {
    return look();
  } catch (cause) {
    const message = `--${flag} ${path} can't be written: ${messageOf(cause)}`;
    throw new BenchError("USAGE", message, { cause });
  }
}
