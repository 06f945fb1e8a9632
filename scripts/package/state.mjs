// Whether dist/ is as new as the workspace.
import { existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

export const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
export const dist = join(root, "dist");
/** Where the next `dist` is made: what runs meanwhile finds the last one whole. */
export const draft = join(root, ".kvorum", "package");

/** Where a member finds the console when it runs from the build of the workspace. */
export const consoleFiles = join(root, "packages", "ui", "dist-page");
/** Beside those in src/. */
const CONSOLE_SOURCES = ["packages/ui/index.html", "packages/ui/vite.config.ts"];

const mark = join(dist, ".built");

function folders() {
  const packages = readdirSync(join(root, "packages")).map((name) => join("packages", name));
  return [...packages, "bench"].map((folder) => join(root, folder));
}

/** 0 for a file that isn't there. */
function changedMs(file) {
  return statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

function isAsNewAs(files) {
  const madeMs = changedMs(mark);
  return madeMs !== 0 && files.every((file) => changedMs(file) <= madeMs);
}

/**
 * Whether the executables of the workspace can run what is in dist/, which starts several times
 * faster than the modules of the last build. That is so unless a later build changed a package.
 */
export function isAsNewAsBuild() {
  return isAsNewAs(folders().map((folder) => join(folder, "tsconfig.tsbuildinfo")));
}

/** For an executable that runs modules which tsc compiled after the stamp: its commit is unknown. */
export function disownStamp() {
  globalThis[Symbol.for("kvorum.isStampStale")] = true;
}

export function isAsNewAsSources() {
  const places = [
    ...folders().flatMap((folder) => [join(folder, "src"), join(folder, "bin")]),
    join(root, "scripts", "package"),
  ].filter(existsSync);
  const sources = places.flatMap((place) =>
    readdirSync(place, { recursive: true }).map((name) => join(place, name)),
  );
  const others = ["package.json", "package-lock.json", ...CONSOLE_SOURCES];
  return (
    existsSync(consoleFiles) && isAsNewAs([...sources, ...others.map((name) => join(root, name))])
  );
}

export function markMade() {
  writeFileSync(mark, "");
}
