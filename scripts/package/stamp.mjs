// The build's version and commit, in dist/build.json. packages/base/src/node/this-build.ts reads it.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

export const STAMP = "build.json";
const COMMIT_DIGITS = 7;
const LOCK = "package-lock.json";
/** Git sets these for hooks. They may name another repository. */
const REPOSITORY_VARIABLE = /^GIT_(DIR|WORK_TREE|INDEX_FILE|COMMON_DIR|OBJECT_DIRECTORY)$/;

/** The version and commit of the sources in `root`. */
export function identify(root) {
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  return { version, commit: clonedCommit(root) ?? exportedCommit(root) ?? "unknown" };
}

/** A command that starts meanwhile finds the old stamp or the new one. */
export function writeStamp(folder, build) {
  const file = join(folder, STAMP);
  const text = `${JSON.stringify(build)}\n`;
  if (existsSync(file) && readFileSync(file, "utf8") === text) return;
  writeFileSync(`${file}.${process.pid}`, text);
  renameSync(`${file}.${process.pid}`, file);
}

/** Undefined without git, and unless `root` itself is the top of a repository. */
function clonedCommit(root) {
  if (!existsSync(join(root, ".git"))) return undefined;
  const head = git(root, "rev-parse", "--verify", "HEAD");
  const changes = git(root, "status", "--porcelain", "--untracked-files=no");
  if (head === undefined || changes === undefined) return undefined;
  const isDirty = changes
    .split("\n")
    .some((line) => (line === ` M ${LOCK}` ? locksOtherVersions(root) : line !== ""));
  return head.slice(0, COMMIT_DIGITS) + (isDirty ? "-dirty" : "");
}

/**
 * Each version of npm rewrites the lock file in its own way, also in the clone that it makes for a
 * git URL. That changes the build only if it locks a version that the commit does not.
 */
function locksOtherVersions(root) {
  const locked = (text) =>
    Object.entries(JSON.parse(text).packages ?? {}).map(([path, of]) => `${path}@${of.version}`);
  const committed = new Set(locked(git(root, "show", `HEAD:${LOCK}`) ?? "{}"));
  return locked(readFileSync(join(root, LOCK), "utf8")).some((each) => !committed.has(each));
}

/** See .gitattributes. Changes after the export can't be seen. */
function exportedCommit(root) {
  const text = readFileSync(join(root, "scripts", "package", "exported-commit.txt"), "utf8");
  return /^[0-9a-f]{40}/.test(text) ? text.slice(0, COMMIT_DIGITS) : undefined;
}

/** @returns its output, or undefined if it fails */
function git(root, ...args) {
  const variables = Object.entries(process.env).filter(([name]) => !REPOSITORY_VARIABLE.test(name));
  const env = { ...Object.fromEntries(variables), GIT_CEILING_DIRECTORIES: dirname(root) };
  // npm makes the commands executable, which is no change.
  const options = ["--no-optional-locks", "-c", "core.fileMode=false"];
  const result = spawnSync("git", [...options, ...args], { cwd: root, env, encoding: "utf8" });
  return result.status === 0 ? result.stdout : undefined;
}
