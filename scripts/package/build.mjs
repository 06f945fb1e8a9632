// Makes what the package ships, in dist/: the commands, the modules that programs import with their
// types, the scripts of worker threads, and the console. It checks no types, so that npm's `prepare`
// is quick when the package is installed from a clone.
import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { rolldown } from "rolldown";
import { dts } from "rolldown-plugin-dts";
import { bundleCommands } from "./commands.mjs";
import { buildConsole, consoleFiles } from "./console.mjs";
import { writeLicences } from "./licences.mjs";
import { lineTables, WITH_MAPS } from "./line-tables.mjs";
import { byRequire, lazyRequires, scriptsByUrl, workspace } from "./plugins.mjs";
import { identify, writeStamp } from "./stamp.mjs";
import { dist, draft, isAsNewAsSources, markMade, root } from "./state.mjs";
import { WORKSPACE_ENTRIES } from "./workspace-entries.mjs";

/** The modules that programs import, as package.json exports them. */
const MODULES = {
  index: "packages/server/src/embed",
  client: "packages/client/src/index",
  engine: "packages/backends/src/engine-api",
  conformance: "packages/conformance/src/test-engine",
};
/** A script that only a command names, which the modules' bundle would not find by itself. */
const SCRIPTS = {
  "scripts/conformance-check-runner": "packages/conformance/src/check/runner",
};
const BENCH = { "kvorum-bench": "bench/src/main" };

/** Native libraries are not bundled, since they look for their binaries beside their own files. */
const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

const options = {
  cwd: root,
  platform: "node",
  external: Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies }),
  tsconfig: false,
  /** Warnings about the libraries' code are ignored, but an unresolved import fails the build. */
  onLog(_level, log) {
    if (log.code === "UNRESOLVED_IMPORT") throw new Error(log.message);
  },
};

function inputs(folder, files, ending = ".ts") {
  return Object.fromEntries(
    Object.entries(files).map(([name, file]) => [name, join(folder, file) + ending]),
  );
}

async function bundleModules() {
  const bundle = await rolldown({
    ...options,
    external: [],
    input: inputs(root, { ...MODULES, ...SCRIPTS, ...BENCH }),
    plugins: [
      workspace(root, ".ts"),
      scriptsByUrl(root),
      lazyRequires(),
      byRequire(options.external),
      lineTables(),
    ],
  });
  const { output } = await bundle.write({
    ...WITH_MAPS,
    dir: draft,
    format: "esm",
    entryFileNames: "[name].js",
    chunkFileNames: "shared/[name]-[hash].js",
  });
  return output;
}

/** A project that declares the modules from the sources alone, without checking them. */
function declarationsProject(outDir) {
  const paths = [...WORKSPACE_ENTRIES].map(([name, entry]) => [name, [join(root, `${entry}.ts`)]]);
  return {
    extends: join(root, "tsconfig.base.json"),
    compilerOptions: {
      composite: false,
      noCheck: true,
      stripInternal: true,
      rootDir: root,
      outDir,
      paths: Object.fromEntries(paths),
    },
    files: Object.values(inputs(root, MODULES)),
  };
}

async function bundleTypes() {
  const declarations = join(draft, "types");
  const compiler = join(root, "node_modules", "typescript", "bin", "tsc");
  const project = join(declarations, "tsconfig.json");
  mkdirSync(declarations);
  writeFileSync(project, JSON.stringify(declarationsProject(declarations)));
  await promisify(execFile)(process.execPath, [compiler, "-p", project]);
  const bundle = await rolldown({
    ...options,
    input: inputs(declarations, MODULES, ".d.ts"),
    plugins: [
      workspace(declarations, ".d.ts"),
      dts({ dtsOnly: true, generator: "oxc", tsconfig: false, resolver: "oxc" }),
    ],
  });
  await bundle.write({ dir: draft, format: "esm", chunkFileNames: "shared/[name]-[hash].js" });
  rmSync(declarations, { recursive: true });
}

const build = identify(root);
if (isAsNewAsSources()) {
  // The commit may have changed, even though no source has.
  writeStamp(dist, build);
} else {
  rmSync(draft, { recursive: true, force: true });
  mkdirSync(draft, { recursive: true });
  const [modules, commands, webConsole] = await Promise.all([
    bundleModules(),
    bundleCommands(options),
    buildConsole(),
    bundleTypes(),
  ]);
  cpSync(consoleFiles, join(draft, "ui"), { recursive: true });
  writeLicences([...modules, ...commands, ...webConsole]);
  writeStamp(draft, build);
  rmSync(dist, { recursive: true, force: true });
  renameSync(draft, dist);
  markMade();
}
