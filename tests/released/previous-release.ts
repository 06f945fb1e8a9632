import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runProgram } from "@kvorum/base/testing";

/** The release that users upgrade from. It changes when the version in package.json rises. */
export const PREVIOUS = { commit: "b35481b93459447175305a1a0521f2e54df1afcb", version: "0.7.0" };

const root = fileURLToPath(new URL("../..", import.meta.url));
const folder = join(root, ".kvorum", `release-${PREVIOUS.commit.slice(0, 7)}`);

/** Why this checkout's history lacks the previous release; undefined if it has it. */
export function whyNoHistory(): string | undefined {
  const git = (...args: string[]) => spawnSync("git", args, { cwd: root, encoding: "utf8" });
  if (!existsSync(join(root, ".git"))) return "this is no git clone, so it has no previous release";
  if (git("cat-file", "-e", `${PREVIOUS.commit}^{commit}`).status === 0) return undefined;
  return git("rev-parse", "--is-shallow-repository").stdout?.trim() === "true"
    ? "this shallow clone lacks the previous release; `git fetch --unshallow` gets it"
    : `this history lacks ${PREVIOUS.commit}, the previous release`;
}

/**
 * Makes the previous release's package with that release's own script, once.
 * @returns the folder of its commands
 */
export async function buildPreviousRelease(): Promise<string> {
  const done = join(folder, "done");
  if (!existsSync(done)) {
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    const archive = join(folder, "sources.tar");
    // Tools that search this checkout for tests or settings must not find a second set.
    const paths = [".", ":!tests", ":!docs", ":!*.test.ts", ":!biome.json", ":!vitest.config.ts"];
    await runProgram("git", ["archive", "-o", archive, PREVIOUS.commit, ...paths], { cwd: root });
    await runProgram("tar", ["-xf", archive], { cwd: folder });
    rmSync(archive);
    await installLibraries();
    await runProgram(process.execPath, [join("scripts", "package", "build.mjs")], { cwd: folder });
    writeFileSync(done, "");
  }
  return join(folder, "dist", "bin");
}

/**
 * Borrows this checkout's libraries, unless the previous release had another version of one that its
 * package depends on. Those are the native ones, which decide what is stored.
 */
async function installLibraries(): Promise<void> {
  const ours = new Set(pinnedLibraries(root));
  if (pinnedLibraries(folder).every((library) => ours.has(library))) {
    for (const path of ["node_modules", join("bench", "node_modules")]) {
      symlinkSync(join(root, path), join(folder, path));
    }
  } else await runProgram("npm", ["ci", "--include=dev", "--prefer-offline"], { cwd: folder });
}

function pinnedLibraries(checkout: string): string[] {
  const manifest = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8"));
  return Object.entries({ ...manifest.dependencies, ...manifest.optionalDependencies }).map(String);
}
