import { readFileSync } from "node:fs";

/** The identity of a build of Kvorum. */
export interface Build {
  /** The version in the root's package.json, such as "1.2.3". */
  readonly version: string;
  /** "1a2b3c4", "1a2b3c4-dirty" if tracked files were changed, or "unknown". */
  readonly commit: string;
}

/** Set by `disownStamp` in scripts/package/state.mjs. */
const IS_STAMP_STALE = Symbol.for("kvorum.isStampStale");

let build: Build | undefined;

/**
 * The build that this process runs. It is read once, so an upgrade of the files does not rename a
 * running server. It stands in a file and not in the bundle: a new commit then needs no new bundle,
 * and V8's code cache stays valid.
 */
export function thisBuild(): Build {
  build ??= stampedBuild() ?? unstampedBuild();
  return build;
}

/** "1.2.3 (commit 1a2b3c4)" */
export function buildName({ version, commit }: Build): string {
  return `${version} (commit ${commit})`;
}

/** The stamp that scripts/package/stamp.mjs writes. The bundler rewrites its path. */
function stampUrl(): URL {
  return new URL("../../../../dist/build.json", import.meta.url);
}

/** A file or folder of this installation, by its path from the package's root. */
export function packageUrl(path: string): URL {
  return new URL(`../${path}`, stampUrl());
}

function stampedBuild(): Build | undefined {
  if (IS_STAMP_STALE in globalThis) return undefined;
  const { version, commit } = readFields(stampUrl());
  return version && commit ? { version, commit } : undefined;
}

function unstampedBuild(): Build {
  const { name, version } = readFields(packageUrl("package.json"));
  return { version: (name === "kvorum" && version) || "unknown", commit: "unknown" };
}

function readFields(file: URL): Partial<Record<string, string>> {
  try {
    return { ...JSON.parse(readFileSync(file, "utf8")) };
  } catch {
    // The sources were not built, or a program has bundled the package. The build is unknown then.
    return {};
  }
}
