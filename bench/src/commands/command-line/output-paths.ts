import { accessSync, constants, existsSync, mkdirSync, statSync } from "node:fs";
import { basename, dirname, resolve, sep } from "node:path";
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
  checkOutputs(flags);
}

/** Each output needs a file of its own, which is no input. @throws BenchError "USAGE" */
export function checkOutputs(flags: Flags): void {
  const { snapshot, metrics, baseline, from } = flags;
  const inputs = { snapshot, "metrics page": metrics, baseline, report: from };
  const taken = Object.entries({ ...inputs, "page to update": flags.file });
  for (const flag of ["json", "html", "csv", "markdown", "chart"] as const) {
    const path = flags[flag];
    if (path === undefined) continue;
    writableFile(flag, path);
    for (const [what, paths = []] of taken) {
      if (![paths].flat().map(identityOf).includes(identityOf(path))) continue;
      throw new BenchError("USAGE", `--${flag} ${path} is the ${what}: name another file`);
    }
    // A device or a pipe, such as /dev/null, takes several reports.
    if (!existsSync(path) || statSync(path).isFile()) taken.push([`file of --${flag} too`, path]);
  }
}

function identityOf(path: string): string {
  if (existsSync(path)) {
    const { dev, ino } = statSync(path);
    return `${dev} ${ino}`;
  }
  // A new file may be named through a link to its directory.
  const whole = resolve(path);
  return `${identityOf(dirname(whole))}${sep}${basename(whole)}`;
}

/**
 * Checks that a file can be written at `path`. It opens nothing, so an earlier report stays and
 * the reader of a named pipe sees no early end.
 * @throws BenchError "USAGE"
 */
function writableFile(flag: string, path: string): void {
  const found = checked(flag, path, () => statSync(path, { throwIfNoEntry: false }));
  if (found?.isDirectory() || path === "" || path.endsWith("/") || path.endsWith(sep)) {
    throw new BenchError("USAGE", `--${flag} ${path} can't be written: name a file`);
  }
  const target = found === undefined ? `${dirname(path)}${sep}` : path;
  checked(flag, path, () => accessSync(target, constants.W_OK));
}

function checked<T>(flag: string, path: string, check: () => T): T {
  try {
    return check();
  } catch (cause) {
    const message = `--${flag} ${path} can't be written: ${messageOf(cause)}`;
    throw new BenchError("USAGE", message, { cause });
  }
}
