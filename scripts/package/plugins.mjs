// The bundler's plugins for this workspace.
import { existsSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { rolldown } from "rolldown";
import { lineTable, WITH_MAPS } from "./line-tables.mjs";
import { STAMP } from "./stamp.mjs";
import { WORKSPACE_ENTRIES } from "./workspace-entries.mjs";

/**
 * Resolves `@kvorum/…` to the sources, or to declarations with the same layout.
 * @param ending the extension of the files there
 */
export function workspace(root, ending) {
  return {
    name: "workspace",
    resolveId: {
      // The plugin for declarations would otherwise find a second copy of them in the last build.
      order: "pre",
      handler(id) {
        const entry = WORKSPACE_ENTRIES.get(id);
        return entry === undefined ? null : join(root, entry + ending);
      },
    },
  };
}

/** A `new URL` that the formatter has spread over four lines, since its path is long. */
const WRAPPED_URL = /new URL\(\n *("[^"]+"),\n *import\.meta\.url,\n *\)/g;

const SCRIPT = /new URL\("(\.[\w./-]+\.ts)", import\.meta\.url\)/g;

const OTHER_FILE =
  /new URL\("(?![./]+dist\/)(\.[\w./-]+\.(?:json|md|mod|br|metrics)|[\w./-]+\/bin\/\w+\.js)", import\.meta\.url\)/g;

/** The URL of another file that the bench uses. Its path in the package is that in the workspace. */
function otherFile(root, id, name) {
  const path = relative(root, join(id, "..", name));
  const place = path.replace(/^packages\/\w+\/bin\/(\w+)\.js$/, "dist/bin/$1.cjs");
  return `new URL("${place}", import.meta.resolve("kvorum/package.json"))`;
}

const DICTIONARY = /new URL\("([./]+)(dictionaries\/[\w.]+)", import\.meta\.url\)/g;

const STAMP_URL = `new URL("../../../../dist/${STAMP}", import.meta.url)`;

const CONSOLE_URL = 'new URL("../../../../ui/dist-page/", import.meta.url)';

/**
 * The threads that a start, a commit or a login waits for, with the extension of their scripts. Each
 * is bundled into one file: loading it as some twenty ES modules took up to half of a thread's start.
 */
const THREADS = new Map([
  ["base/src/node/io/io-worker.ts", "cjs"],
  ["backends/src/engines/lmdb/commit/commit-worker.ts", "cjs"],
  ["backends/src/engines/lmdb/scan/scan-worker.ts", "cjs"],
  ["backends/src/engines/sqlite/commit/commit-worker.ts", "cjs"],
  ["backends/src/engines/sqlite/scan/scan-worker.ts", "cjs"],
  ["server/src/state-machine/auth/password-worker.ts", "cjs"],
  // CommonJS has no top-level await.
  ["backends/src/engines/leveldb/thread/worker.ts", "js"],
]);

/** @returns the code of one of `THREADS`, for a file in scripts/, and its line table */
async function bundleThread(root, source, extension) {
  const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const native = Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies });
  const bundle = await rolldown({
    cwd: root,
    platform: "node",
    tsconfig: false,
    input: source,
    plugins: [workspace(root, ".ts"), scriptsByPlace(root), lazyRequires(), byRequire(native)],
    onLog(_level, log) {
      if (log.code === "UNRESOLVED_IMPORT") throw new Error(log.message);
    },
  });
  const format = extension === "cjs" ? "cjs" : "esm";
  const { output } = await bundle.generate({
    ...WITH_MAPS,
    dir: root,
    format,
    codeSplitting: false,
  });
  return { code: output[0].code, lines: lineTable(output[0], root) };
}

/**
 * @param place gives the expression for the URL of a script, a dictionary or the stamp, from its
 *   source and its file
 * @param consoleUrl is the expression for the URL of the folder with the console's files
 */
function scripts(root, { place, consoleUrl }) {
  return {
    name: "scripts",
    transform(code, id) {
      if (!code.includes("import.meta.url")) return null;
      const named = code
        .replaceAll(WRAPPED_URL, "(new URL($1, import.meta.url)\n\n\n)")
        .replaceAll(OTHER_FILE, (_, name) => otherFile(root, id, name))
        .replace(STAMP_URL, () => place.call(this, STAMP, STAMP))
        .replaceAll(DICTIONARY, (_, up, name) => place.call(this, join(id, "..", up, name), name))
        .replace(CONSOLE_URL, consoleUrl);
      const placed = named.replaceAll(SCRIPT, (_, path) => {
        const source = join(id, "..", path);
        return place.call(this, source, scriptFile(root, source));
      });
      // No line has moved, so the source map holds.
      return { code: placed, map: null };
    },
  };
}

/** Where in the package the script with this source is. */
function scriptFile(root, source) {
  const name = relative(root, source).replace(/^packages\/|src\/|\.ts$/g, "");
  const extension = THREADS.get(relative(join(root, "packages"), source)) ?? "js";
  return `scripts/${name.replaceAll("/", "-")}.${extension}`;
}

/**
 * For the tests: makes the sources start the bundled scripts of their threads and children, which
 * takes a third of the CPU time.
 */
export function bundledScripts(root) {
  return {
    name: "bundled-scripts",
    enforce: "pre",
    transform(code, id) {
      if (id.endsWith(".test.ts") || !code.includes("import.meta.url")) return null;
      const placed = code.replaceAll(SCRIPT, (asItWas, path) => {
        const file = join(root, "dist", scriptFile(root, join(id, "..", path)));
        return existsSync(file) ? `new URL(${JSON.stringify(pathToFileURL(file))})` : asItWas;
      });
      return { code: placed, map: null };
    },
  };
}

/**
 * Emits each worker's and child's script as a file of the bundle, and rewrites the URL of its source
 * to the URL of that file.
 */
export function scriptsByUrl(root) {
  // The stamp is written when the bundles are done.
  const assets = new Map([[STAMP, { code: "" }]]);
  const plugin = scripts(root, {
    place(source, fileName) {
      const isChunk = source.endsWith(".ts") && !assets.has(source);
      const { code, lines } = assets.get(source) ?? {};
      if (lines) this.emitFile({ type: "asset", source: lines, fileName: `${fileName}.lines` });
      const content = isChunk
        ? { type: "chunk", id: source }
        : { type: "asset", source: code ?? readFileSync(source) };
      const reference = this.emitFile({ ...content, fileName });
      return `new URL(import.meta.ROLLUP_FILE_URL_${reference})`;
    },
    consoleUrl: 'new URL("dist/ui/", import.meta.resolve("kvorum/package.json"))',
  });
  return {
    ...plugin,
    async buildStart() {
      for (const [path, extension] of THREADS) {
        const source = join(root, "packages", path);
        assets.set(source, await bundleThread(root, source, extension));
      }
    },
  };
}

/** Rewrites the URLs only, for a bundle that shares the scripts which `scriptsByUrl` emits. */
export function scriptsByPlace(root) {
  return scripts(root, {
    place: (_, fileName) => `new URL("../${fileName}", import.meta.url)`,
    consoleUrl: 'new URL("../ui/", import.meta.url)',
  });
}

/**
 * Prepares a bundle for `start.cjs`. `import()` fails in code from a code cache, so it becomes a call
 * of a function that the launcher passes in. Characters outside ASCII become escapes, which mean the
 * same in strings, templates and regular expressions.
 */
export function forCodeCache() {
  const toEscape = (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return {
    name: "for-code-cache",
    generateBundle(_, output) {
      for (const chunk of Object.values(output)) {
        if (!chunk.isEntry) continue;
        chunk.code = chunk.code
          .replaceAll(/(?<=(await|=>) )import\(/g, "importModule(")
          .replaceAll(/[^\0-\x7f]/g, toEscape);
      }
    },
  };
}

/**
 * Makes ES modules load these libraries by `require`. To `import` one, Node reads its files one by one
 * through the thread pool, and searches them for exports: half of what a thread's start took.
 */
export function byRequire(libraries) {
  const prefix = "\0by-require:";
  return {
    name: "by-require",
    resolveId(id, _importer, { kind }) {
      if (!libraries.includes(id)) return null;
      return kind === "import-statement" ? prefix + id : { id, external: true };
    },
    load(id) {
      return id.startsWith(prefix)
        ? `module.exports = require("${id.slice(prefix.length)}");`
        : null;
    },
  };
}

/**
 * Removes `createRequire`, which hides lazily loaded libraries from the bundler. The bundler then
 * includes such a library, and still runs it only at its first use.
 */
export function lazyRequires() {
  const line = "const require = createRequire(import.meta.url);\n";
  /** How OpenTelemetry's exporter loads grpc-js. */
  const call = "(/* @__PURE__ */ __require())(";
  return {
    name: "lazy-requires",
    transform(code) {
      const plain = code.replace(line, "\n").replaceAll(call, "require(");
      return plain === code ? null : { code: plain, map: null };
    },
  };
}
