// Whether dist/ is as new as the workspace.
import { existsSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

export const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
export const dist = join(root, "dist");
/** Where the next `dist` is built, so that running programs keep a complete one. */
export const draft = join(root, ".kvorum", "package");

/** Where a member finds the console when it runs from the sources. */
export const consoleFiles = join(root, "packages", "ui", "dist-page");
/** The console's sources outside src/. */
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

/**
 * Whether the executables of the workspace run what is in dist/. Otherwise they run the sources,
 * which start several times slower.
 */
export function isBundled() {
  return existsSync(mark);
}

/** For an executable that runs the sources: the stamp may be of another commit. */
export function disownStamp() {
  globalThis[Symbol.for("kvorum.isStampStale")] = true;
}

export function isAsNewAsSources() {
  const places = [
    ...folders().flatMap((folder) => [join(folder, "src"), join(folder, "bin")]),
    join(root, "scripts", "package"),
  ].filter(existsSync);
  const sources = places
    .flatMap((place) => readdirSync(place, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile() && !entry.name.endsWith(".test.ts"))
    .map(({ parentPath, name }) => join(parentPath, name));
  const others = ["package.json", "package-lock.json", ...CONSOLE_SOURCES];
  const files = [...sources, ...others.map((name) => join(root, name))];
  const madeMs = changedMs(mark);
  return isBundled() && existsSync(consoleFiles) && files.every((f) => changedMs(f) <= madeMs);
}

export function markMade() {
  writeFileSync(mark, "");
}

/** If the sources have changed, the executables run them until the next build. */
export function retireOutdatedBundle() {
  if (!isAsNewAsSources()) rmSync(mark, { force: true });
}
