import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, test, vi } from "vitest";
import { WORKSPACE_ENTRIES } from "../scripts/package/workspace-entries.mjs";
import { DEADLINE_MS } from "./support/deadline.ts";
import { ISOLATED } from "./support/tiers.ts";

/** The house style as a test: the import graph, sizes, names, and what only adapters may touch. */

const root = fileURLToPath(new URL("..", import.meta.url));

/** A package may import what stands here, and nothing else of the workspace. */
const ARROWS: Record<string, readonly string[]> = {
  base: [],
  api: ["base"],
  raft: ["base"],
  backends: ["base"],
  rocksdb: ["backends"],
  mvcc: ["base", "api", "backends"],
  grpc: ["base"],
  ui: ["base"],
  backup: ["base"],
  // `client` for an embedded member's client, and for the console's host, which asks other members.
  server: ["base", "api", "raft", "backends", "mvcc", "grpc", "client", "ui", "backup"],
  client: ["base", "api", "grpc"],
  conformance: ["base", "backends", "client"],
  ctl: ["base", "api", "backends", "conformance", "backup", "client", "server"],
  bench: ["base", "api", "backends", "mvcc", "grpc", "server"],
};

/**
 * The parts of a package's `src`, lowest first: each may import only what stands before it. A file
 * belongs to the longest name that its path begins with. ARCHITECTURE.md says what the parts do.
 */
const LAYERS: Record<string, readonly string[]> = {
  backends: [
    "port",
    ...within("shared", "limits errors os settings compression prefetch thread lifecycle scan"),
    ...within("shared", "checksum digest commit remains"),
    ...within("snapshot", "boltfile recordstream filestream view-chunks"),
    "define",
    ...within("engines", "lmdb leveldb sqlite memory engine-names secret-settings load-engine"),
    "engine-api",
    "index",
  ],
  server: [
    ...within("shared", "limits start-error timing config observe admission"),
    ...within("shared", "tls http cluster discovery"),
    "data-dir",
    ...within("data-dir", "history judge"),
    ...within("state-machine", "auth quota store apply"),
    ...within(
      "replication",
      "peer replication-options consensus lease consistency membership link",
    ),
    ...within("api", "v2 gateway in-process rpc ui"),
    "boot",
    ...within("operations", "space compaction diagnostics offline repair convert adopt backup"),
    "operations/salvage",
    ...within("process", "listen member serve executable"),
    "embed",
    "main",
    "index",
  ],
};

function within(group: string, names: string): string[] {
  return names.split(" ").map((name) => `${group}/${name}`);
}

/** A file is split by concept. This limit only catches one that has grown to hold several. */
const LINES_MAX = 700;

const FUNCTION_LINES_MAX = 70;
/** A table as a function, since each of its rows is an object of its own. */
const LONG_FUNCTIONS: readonly string[] = ["createLabelledFamilies"];
/** Suites of tests that are shipped: the cases of one stand in one function. */
const SUITE = /^packages\/conformance\/src\/port\//;

/** Adapters of the ports, and packages that own their IO; everything else goes through ports. */
const MAY_TOUCH_THE_WORLD = [
  /^packages\/base\/src\/node\//,
  /^packages\/base\/src\/node\.ts$/,
  /^packages\/(backends|conformance|rocksdb)\/src\//,
  /^packages\/backup\/src\/target\//,
  /^packages\/grpc\/src\//,
  /^packages\/client\/src\//,
  /^packages\/ctl\/src\//,
  /^bench\/src\//,
  /^packages\/server\/src\/main\.ts$/,
  /^packages\/server\/src\/process\/(listen|executable)\//,
  /^packages\/server\/src\/shared\/(observe|http|tls)\//,
  /^packages\/server\/src\/replication\/peer\/http\/dialer\.ts$/,
  /^packages\/server\/src\/operations\/diagnostics\/audit\/audit-worker\.ts$/,
  /^packages\/server\/src\/shared\/discovery\/node-dns\.ts$/,
  /^packages\/ui\/src\/browser\//,
  // Asks whether an address is one, and which the machine has: facts of text and host, no traffic.
  /^packages\/server\/src\/shared\/config\/(validate|default-host)\.ts$/,
];

const MAY_SET_TIMERS = [
  "packages/base/src/node/clock.ts",
  "packages/ui/src/browser/browser-clock.ts",
  // Its timer must not keep the process alive.
  "packages/base/src/node/signals.ts",
  // Have no clock, as an engine of somebody else.
  "packages/rocksdb/src/database.ts",
  "packages/rocksdb/src/recovery/held-files.ts",
  // As text, for a process without this workspace's modules.
  "packages/server/src/process/executable/prepare-exit.ts",
];

interface Source {
  readonly path: string;
  readonly package: string;
  readonly text: string;
  readonly isTest: boolean;
}

/** The bench stands beside the packages. */
function folderOf(name: string): string {
  return name === "bench" ? "bench" : `packages/${name}`;
}

function sources(): Source[] {
  const found: Source[] = [];
  for (const name of Object.keys(ARROWS)) {
    const base = join(root, folderOf(name), "src");
    for (const file of readdirSync(base, { recursive: true, encoding: "utf8" })) {
      if (!/\.tsx?$/.test(file) || file.startsWith("gen/")) continue;
      found.push({
        path: relative(root, join(base, file)),
        package: name,
        text: readFileSync(join(base, file), "utf8"),
        isTest: /\.test\.ts$|(^|\/)test-|(^|\/)testing\//.test(file),
      });
    }
  }
  return found;
}

/** The code outside the packages, except tests/released, which holds programs as they were. */
function testsAndScripts(): Pick<Source, "path" | "text">[] {
  return ["tests", "scripts"]
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((file) =>
        join(folder, file),
      ),
    )
    .filter((path) => /\.(ts|mjs)$/.test(path) && !path.startsWith("tests/released/"))
    .map((path) => ({ path, text: readFileSync(join(root, path), "utf8") }));
}

const all = sources();
const shipped = all.filter((source) => !source.isTest);

function importsOf(source: Source): string[] {
  return [...source.text.matchAll(/(?:from|import)\s*\(?\s*"([^"]+)"/g)].map((match) => match[1]!);
}

/** The files of the workspace that the file imports, for values or for types alone. */
function filesImportedBy(source: Source): string[] {
  return importsOf(source)
    .filter((name) => name.startsWith("."))
    .map((name) => relative(root, join(root, source.path, "..", name)));
}

/** The lines that are no comments. */
function codeLines(text: string): string[] {
  return text.split("\n").filter((line) => !/^\s*(\*|\/\/|\/\*)/.test(line));
}

interface Extent {
  /** The line in which it begins. */
  readonly head: string;
  readonly lines: number;
}

const FUNCTION_HEAD = /=> \{$|^(export )?(default )?(async )?function\b/;
const METHOD_HEAD = /^((private|static|async|get|set) |\*)*#?\w+(<.*)?\(/;
const STATEMENT = /^(if|for|while|switch|catch)\b/;

/**
 * The functions of a file, arrows and methods included, by their indentation, which the formatter
 * keeps: a block ends with the next brace that stands where the line with its beginning does.
 *
 * ```
 *  function f(        <- head: a parameter list of several lines begins here
 *  ) {                <- the body begins
 *  }
 * ```
 */
function functionsOf(text: string): Extent[] {
  const lines = text.split("\n");
  const indents = lines.map((line) => line.search(/\S/));
  const found: Extent[] = [];
  for (const [i, line] of lines.entries()) {
    if (!line.endsWith("{")) continue;
    const isAt = (at: number) => indents[at] === indents[i];
    let first = i;
    if (/^\s*[)}]/.test(line)) {
      do first--;
      while (first > 0 && (!isAt(first) || /^\s*[)}]/.test(lines[first]!)));
    }
    const head = lines[first]!.trim();
    const isMethod = METHOD_HEAD.test(head) && !STATEMENT.test(head);
    if (!FUNCTION_HEAD.test(line.trim()) && !FUNCTION_HEAD.test(head) && !isMethod) continue;
    const end = lines.findIndex((other, at) => at > i && isAt(at) && other.trim().startsWith("}"));
    // The brace may be that of a type, and the body comes behind it: it is found by itself.
    found.push({ head, lines: end - first + 1 });
  }
  return found;
}

describe("the import graph", () => {
  test("a package imports only what its arrow names", () => {
    const wrong = shipped.flatMap((source) =>
      importsOf(source)
        .map((name) => /^@kvorum\/([a-z]+)/.exec(name)?.[1])
        .filter((name) => name !== undefined)
        .filter((name) => !ARROWS[source.package]!.includes(name))
        .map((name) => `${source.path} imports ${name}`),
    );
    expect(wrong).toEqual([]);
  });

  test("no file reaches into another package by a relative path", () => {
    const wrong = all.flatMap((source) =>
      importsOf(source)
        .filter((name) => name.startsWith("."))
        .filter((name) => {
          const target = relative(root, join(root, source.path, "..", name));
          return !target.startsWith(`${folderOf(source.package)}/`);
        })
        .map((name) => `${source.path} imports ${name}`),
    );
    expect(wrong).toEqual([]);
  });

  test.each(Object.entries(LAYERS))("no import in %s runs upward", (name, layers) => {
    const src = `packages/${name}/src/`;
    const floorOf = (path: string) => {
      const matches = layers.filter((layer) => new RegExp(`^${src}${layer}[./]`).test(path));
      return layers.indexOf(matches.sort((a, b) => b.length - a.length)[0]!);
    };
    const files = shipped.filter(({ path }) => path.startsWith(src));
    expect(files.filter(({ path }) => floorOf(path) < 0).map(({ path }) => path)).toEqual([]);
    const wrong = files.flatMap((source) =>
      filesImportedBy(source)
        .filter((target) => floorOf(target) > floorOf(source.path))
        .map((target) => `${source.path} imports ${target}`),
    );
    expect(wrong).toEqual([]);
  });

  test("consensus imports nothing of Node", () => {
    const wrong = shipped
      .filter((source) => source.package === "raft")
      .filter((source) => importsOf(source).some((name) => name.startsWith("node:")));
    expect(wrong.map((source) => source.path)).toEqual([]);
  });

  test("the store takes only types from the engines' package", () => {
    const wrong = shipped
      .filter((source) => source.package === "mvcc")
      .filter((source) => /^import (?!type )[^;]*"@kvorum\/backends"/m.test(source.text));
    expect(wrong.map((source) => source.path)).toEqual([]);
  });

  test("RocksDB's engine knows what an engine of somebody else knows", () => {
    const ours = shipped
      .filter((source) => source.package === "rocksdb")
      .flatMap((source) => importsOf(source).filter((name) => name.startsWith("@kvorum/")));
    expect(new Set(ours)).toEqual(new Set(["@kvorum/backends/define"]));
  });

  test("has no cycles, except of types within one folder", () => {
    const typesOfSibling = /^(import|export) type [^;]*"\.\/[^/"]+";/gm;
    const targets = new Map(
      all.map((source) => [
        source.path,
        filesImportedBy({ ...source, text: source.text.replace(typesOfSibling, "") }),
      ]),
    );
    const done = new Set<string>();
    const circles: string[] = [];
    const visit = (path: string, trail: readonly string[]): void => {
      if (trail.includes(path)) circles.push([...trail, path].join(" -> "));
      if (done.has(path)) return;
      done.add(path);
      for (const target of targets.get(path) ?? []) visit(target, [...trail, path]);
    };
    for (const path of targets.keys()) visit(path, []);
    expect(circles).toEqual([]);
  });

  test("an index stands only at a package's entry and names what it exports", () => {
    const entries = [...WORKSPACE_ENTRIES.values()].map((entry) => `${entry}.ts`);
    const indexes = shipped.map(({ path }) => path).filter((path) => basename(path) === "index.ts");
    expect(indexes.filter((path) => !entries.includes(path))).toEqual([]);
    const stars = shipped.filter((source) => /^export \* from/m.test(source.text));
    expect(stars.map((source) => source.path)).toEqual([]);
  });
});

describe("files", () => {
  test(`have at most ${LINES_MAX} lines, except tests`, () => {
    const long = shipped.filter((source) => source.text.split("\n").length > LINES_MAX + 1);
    expect(long.map((source) => source.path)).toEqual([]);
  });

  test("are looked through for functions of every form", () => {
    const body = `${"    x;\n".repeat(8)}  }`;
    const heads = [
      "  function f(a: A): B {",
      "  export async function f(\n    a: A,\n  ): {\n    b: 1;\n  } {",
      "  constructor(options: {\n    readonly a: A;\n  }) {",
      "  readonly f = async (\n    a: A,\n  ) => {",
      "  static async #f<A>(a: A): Promise<void> {",
    ];
    const found = heads.map((head) => functionsOf(`${head}\n${body}`).at(-1)?.lines);
    expect(found).toEqual(heads.map((head) => head.split("\n").length + 9));
    expect(functionsOf(`  if (\n    a\n  ) {\n${body} else {\n${body}`)).toEqual([]);
  });

  test(`have functions of at most ${FUNCTION_LINES_MAX} lines`, () => {
    const long = shipped
      .filter(({ path }) => !SUITE.test(path))
      .flatMap(({ path, text }) =>
        functionsOf(text)
          .filter(({ lines }) => lines > FUNCTION_LINES_MAX)
          .filter(({ head }) => !LONG_FUNCTIONS.some((name) => head.includes(` ${name}(`)))
          .map(({ head, lines }) => `${path}: ${head} ${lines} lines`),
      );
    expect(long).toEqual([]);
  });

  test("have kebab-case names", () => {
    const wrong = all.filter(
      ({ path }) =>
        !/^[a-z0-9]+(-[a-z0-9]+)*((\.[a-z]+)+\.test|\.[a-z]+)?\.tsx?$/.test(basename(path)),
    );
    expect(wrong.map((source) => source.path)).toEqual([]);
  });

  test("leave time, files and sockets to the adapters", () => {
    const world =
      /\b(Date\.now|performance\.now|Math\.random|setTimeout|setInterval|setImmediate)\(|from "node:(fs|fs\/promises|net|tls|http|http2|dgram|child_process)"/;
    const wrong = shipped
      .filter(({ path }) => !MAY_TOUCH_THE_WORLD.some((allowed) => allowed.test(path)))
      .filter(({ text }) =>
        codeLines(text).some((line) => !line.startsWith("import type") && world.test(line)),
      );
    expect(wrong.map((source) => source.path)).toEqual([]);
  });

  test("take their timers from the clock, whose delays have no limit", () => {
    // A socket's time-out is about its silence, and is no timer.
    const timers = /(?<!socket\.)\b(setTimeout|setInterval)\(|"node:timers|AbortSignal\.timeout\(/;
    const wrong = shipped
      .filter(({ path }) => !MAY_SET_TIMERS.includes(path))
      .filter(({ text }) => codeLines(text).some((line) => timers.test(line)));
    expect(wrong.map((source) => source.path)).toEqual([]);
  });

  test("that are executable begin with a line that BusyBox understands", () => {
    const wrong = ["packages/server", "packages/ctl", "bench"].flatMap((folder) =>
      readdirSync(join(root, folder, "bin"))
        .map((name) => join(folder, "bin", name))
        .filter((path) => {
          const [first] = readFileSync(join(root, path), "utf8").split("\n", 1);
          return first !== "#!/bin/sh" && first !== "#!/usr/bin/env node";
        }),
    );
    expect(wrong).toEqual([]);
  });

  test("spread no literal only to pack lines", () => {
    const object = /\.\.\.\{/;
    const array = /^\s*\.\.\.\[.*\],$/;
    // In a command line, the spread keeps a flag beside its value.
    const flag = /["`]--?[a-z]/i;
    const wrong = [...all, ...testsAndScripts()].flatMap(({ path, text }) =>
      codeLines(text)
        .filter((line) => object.test(line) || (array.test(line) && !flag.test(line)))
        .map((line) => `${path}: ${line.trim()}`),
    );
    expect(wrong).toEqual([]);
  });

  test('begin no comment or parameter note with "Of"', () => {
    // "Of the last write." leaves the reader to guess the subject.
    const comment = /(\/\*\*?|\/\/)[\s*]*Of\b.*/g;
    const note = /@(param \S+|returns) [Oo]f\b.*/g;
    const wrong = [...all, ...testsAndScripts()].flatMap(({ path, text }) =>
      [...text.matchAll(comment), ...text.matchAll(note)].map(([found]) => `${path}: ${found}`),
    );
    expect(wrong).toEqual([]);
  });

  test("switch off no check and leave no work for later", () => {
    const inComments = /@ts-(ignore|nocheck)|\b(TODO|FIXME)\b/;
    const inCode = /\bas any\b|\b(test|it|describe)\.(skip|only)\(/;
    const wrong = all.filter(
      ({ text, isTest }) =>
        inComments.test(text) ||
        codeLines(text).some((line) => inCode.test(line)) ||
        // A test may assert that the compiler refuses something.
        (!isTest && text.includes("@ts-expect-error")),
    );
    expect(wrong.map((source) => source.path)).toEqual([]);
  });
});

describe("waits in tests", () => {
  const SHORT_WAITS = [
    // vitest's option, and that of a child process. Zero turns it off.
    /(?<![\w-])timeout: ([\d_]+)/g,
    /\bvi\.wait(?:For|Until)\(.*, ([\d_]+)\);$/gm,
    /\beventually\(.*?, ([\d_]+),/g,
    /\.(?:leader|follower|equalHash|serving|untilServing)\(([\d_]+)/g,
    /const (?:\w+_)?(?:WITHIN|PATIENCE|DEADLINE)_MS = ([\d_]+);/g,
    // A call's deadline. One that a client repeats, or that is meant to expire, has a name.
    /\brpc\.call(?:<.*>)?\(.*, ([\d_]+)(?:, token)?\)/g,
    // The last argument of a test or a hook, or of a wait with a body.
    /^( *)(?:test|it|(?:before|after)(?:All|Each)|await vi\.wait)\w*\(.*\{\n(?:\1 .*\n|\n)*\1\}, ([\d_]+)\);/gm,
  ];
  const shortWaitsIn = (text: string): string[] =>
    SHORT_WAITS.flatMap((pattern) => [...text.matchAll(pattern)])
      .filter((match) => {
        const ms = Number(match.at(-1)!.replaceAll("_", ""));
        return ms > 0 && ms < DEADLINE_MS;
      })
      .map(([found]) => found.split("\n")[0]!.trim());

  test.each([
    "expect.poll(isUp, { timeout: MS })",
    "await vi.waitFor(() => check(1), MS);",
    'eventually("a leader", MS, ask)',
    "cluster.leader(MS)",
    "await member.rpc.call(kv.put, request, MS);",
    "const CHANGE_DEADLINE_MS = MS;",
    "const JOIN_WITHIN_MS = MS;",
    'test("it", async () => {\n  check();\n\n  check();\n}, MS);',
  ])("%j is found if it is short", (form) => {
    const found = ["5_000", "60_000"].map((ms) => shortWaitsIn(form.replace(/\bMS\b/, ms)).length);
    expect(found).toEqual([1, 0]);
  });

  test("have at least the suite's deadline", () => {
    const tests = [...all.filter(({ isTest }) => isTest), ...testsAndScripts()];
    const short = tests
      // Simulated time is as quick on a busy machine.
      .filter(({ path }) => !/^(scripts|tests\/sim)\//.test(path))
      .flatMap(({ path, text }) => shortWaitsIn(text).map((wait) => `${path}: ${wait}`));
    expect(short).toEqual([]);
  });

  test("of vi.waitFor last longer than its own second", async () => {
    const endMs = Date.now() + 1_200;
    await expect(vi.waitUntil(() => Date.now() > endMs)).resolves.toBe(true);
  });
});

describe("native calls and the engines' private formats", () => {
  test("one file loads koffi", () => {
    const loaders = shipped.filter(({ text }) => text.includes('("koffi")'));
    expect(loaders.map(({ path }) => path)).toEqual(["packages/base/src/node/native-calls.ts"]);
  });

  test("format/ changes no file", () => {
    const writers = /\b(f?truncate|link|rename|rm|unlink|write|writeFile)(Sync)?\b/;
    const wrong = shipped
      .filter(({ path }) => path.includes("/format/"))
      .filter(({ text }) =>
        [...text.matchAll(/^import (?!type )([^;]*) from "([^"]+)"/gm)].some(
          ([, names, from]) =>
            from!.includes("/recovery/") || (from!.startsWith("node:fs") && writers.test(names!)),
        ),
      );
    expect(wrong.map(({ path }) => path)).toEqual([]);
  });

  test("the manual names the installed versions, so an update gets format/ and recovery/ checked", () => {
    const page = readFileSync(join(root, "docs/internals/storage-formats.md"), "utf8");
    const known = [...page.matchAll(/^\| \w+ \| `([^`]+)` ([\d.]+) \|/gm)];
    const pinned = ["backends", "rocksdb"]
      .map((name) => readFileSync(join(root, "packages", name, "package.json"), "utf8"))
      .join();
    expect(known).toHaveLength(4);
    for (const [, name, version] of known) expect(pinned).toContain(`"${name}": "${version}"`);
  });
});

describe("lists of paths", () => {
  test("ISOLATED in tests/support/tiers.ts names files that exist", () => {
    expect(ISOLATED.filter((path) => !existsSync(join(root, path)))).toEqual([]);
  });

  test("each exception in this file applies to a file that exists", () => {
    const paths = shipped.map(({ path }) => path);
    expect(MAY_SET_TIMERS.filter((path) => !paths.includes(path))).toEqual([]);
    const patterns = [...MAY_TOUCH_THE_WORLD, SUITE];
    expect(patterns.filter((pattern) => !paths.some((path) => pattern.test(path)))).toEqual([]);
  });
});
