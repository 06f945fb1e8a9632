import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

/** A bug that is planted in a correct engine, and the rule that must catch it. */
export interface Mutant {
  readonly bug: string;
  /** The engine's path from the repository's root. Default: the Bitcask example. */
  readonly engine?: string;
  readonly rule: string;
  /** The replacements that plant the bug. Each old text must occur exactly once in the engine. */
  readonly edits: readonly (readonly [text: string, replacement: string])[];
  /** What the failure's message must say, if a failure of the rule alone doesn't prove enough. */
  readonly says?: RegExp;
}

const NAME = 'name: "bitcask",';
const PATH = 'const path = join(directory, "data.log");';
const WRITE = "write: (ops) => log.commit(ops),";
const CLOSE = "close: () => log.close(),";
const APPEND = "await this.#file.appendFile(frame);";
const SYNC = `${APPEND}\n      await this.#file.datasync();`;
const RENAME = "await rename(mergePath, path);";
const GET = "return location && this.#read(location.offset, location.length);";
const INDEX = "this.#index(frame.subarray(FRAME_HEADER_BYTES));";
const IMPORTS = 'import { readSync } from "node:fs";';
const WITH_FS = [IMPORTS, `${IMPORTS} import fs from "node:fs";`] as const;

const write = (body: string) => [WRITE, `async write(ops) { ${body} },`] as const;
const syncIf = (condition: string) =>
  [SYNC, `${APPEND} if (${condition}) await this.#file.datasync();`] as const;
const splitAt = (count: string) =>
  write(`const count = ${count};
    for (let i = 0; i < ops.length; i += count) await log.commit(ops.slice(i, i + count));`);

/** The log is found by the name of the directory, but lies beside the module. */
export const DATA_ELSEWHERE: Mutant["edits"] = [
  WITH_FS,
  [
    PATH,
    `directory = decodeURI(new URL(hash(directory).toString("hex"), import.meta.url).pathname);
    fs.mkdirSync(directory, { recursive: true }); ${PATH}`,
  ],
];

/** Every store is the same log, beside the module. */
export const ONE_LOG: Mutant["edits"] = [
  [PATH, 'const path = new URL("one.log", import.meta.url);'],
];

const MERGE_DROPS_RECORDS: Mutant["edits"] = [
  ["await other.commit(ops);\n    // Corruption", "// Corruption"],
];

const RECOVERY_SKIPS_RECORDS: Mutant["edits"] = [
  ["this.#index(payload);", "this.isReplay = true; this.#index(payload); this.isReplay = false;"],
  ["keydir.set(key, { offset", "if (!this.isReplay || length < 1_500) keydir.set(key, { offset"],
];

export const SPINS: Mutant["edits"] = [write("for (;;);")];

/** The first commit on a mounted disk never returns, nor lets the event loop run. */
export const SPINS_ON_DISK: Mutant["edits"] = [
  WITH_FS,
  write(`if (directory.includes("-disk")) {
      fs.writeFileSync(new URL("spinning", import.meta.url), String(process.pid));
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    }
    await log.commit(ops);`),
];

export const MUTANTS: readonly Mutant[] = [
  { bug: "all stores share one file", rule: "new-store", edits: ONE_LOG },
  {
    bug: "`module` with an index in memory",
    rule: "first-commit",
    edits: [[NAME, `${NAME} module: import.meta.url,`]],
    says: /opened twice/,
  },
  {
    bug: "a lost deletion",
    rule: "reads",
    edits: [write("await log.commit(ops.filter((op) => op.value !== undefined));")],
  },
  {
    // The engine sees a value with its checksum of four bytes.
    bug: "an empty value is taken as absent",
    rule: "reads",
    edits: [[GET, `if (location?.length <= 4) return undefined; ${GET}`]],
  },
  {
    bug: "long keys are truncated",
    rule: "reads",
    edits: [['"latin1", keyAt, valueAt)', '"latin1", keyAt, Math.min(valueAt, keyAt + 511))']],
  },
  {
    bug: "deletions apply after all puts",
    rule: "order",
    edits: [write("await log.commit(ops.toSorted((a, b) => !a.value - !b.value));")],
  },
  { bug: "readers see the parts of a commit", rule: "order", edits: [splitAt("10_000")] },
  {
    bug: "get reuses a buffer",
    rule: "buffers",
    edits: [
      [
        'get: (bucket, key) => log.get(bucket, key.toString("latin1")),',
        `get(bucket, key) {
          const value = log.get(bucket, key.toString("latin1"));
          const shared = (globalThis.shared ??= Buffer.alloc(1 << 23));
          return value && shared.subarray(0, value.copy(shared));
        },`,
      ],
    ],
  },
  {
    bug: "signed byte order",
    rule: "scans",
    edits: [
      [
        "this.#keys.sort();",
        `this.#keys.sort((a, b) => {
          const signed = (key) => Buffer.from(key, "latin1").map((byte) => byte ^ 0x80);
          return Buffer.compare(signed(a), signed(b));
        });`,
      ],
    ],
  },
  { bug: "a scan includes its end", rule: "scans", edits: [["key >= last", "key > last"]] },
  {
    bug: "a live view",
    rule: "views",
    edits: [[CLOSE, `${CLOSE} view: () => ({ scan: (...range) => log.scan(...range) }),`]],
  },
  {
    bug: "a synchronous write",
    rule: "event-loop",
    edits: [
      WITH_FS,
      [
        SYNC,
        `fs.writeSync(this.#file.fd, frame); fs.fdatasyncSync(this.#file.fd);
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);`,
      ],
    ],
  },
  {
    bug: "recovery ignores tombstones",
    rule: "reopen",
    edits: [
      [
        "this.#index(payload);",
        "this.isReplay = true; this.#index(payload); this.isReplay = false;",
      ],
      ["keydir.set(key, undefined);", "if (!this.isReplay) keydir.set(key, undefined);"],
    ],
  },
  {
    bug: "a merge drops its last records",
    rule: "defragment",
    edits: MERGE_DROPS_RECORDS,
  },
  {
    bug: "writes during a merge are lost",
    rule: "defragment",
    edits: [[NAME, `${NAME} compactsDuringWrites: true,`]],
  },
  {
    bug: "an absolute path is stored",
    rule: "rename",
    edits: [
      WITH_FS,
      [
        PATH,
        `const manifest = join(directory, "manifest");
        if (!fs.existsSync(manifest)) fs.writeFileSync(manifest, join(directory, "data.log"));
        const path = fs.readFileSync(manifest, "utf8");`,
      ],
    ],
  },
  {
    bug: "the data is found by the directory's name",
    rule: "member-restore",
    edits: DATA_ELSEWHERE,
  },
  {
    bug: "the last commit waits in the process",
    rule: "kill",
    edits: [
      [SYNC, "if (this.held) await this.#file.appendFile(this.held); this.held = frame;"],
      [
        "return this.#file.close();",
        'return this.#file.appendFile(this.held ?? "").then(() => this.#file.close());',
      ],
    ],
  },
  {
    bug: "a torn tail is not cut off",
    rule: "atomicity",
    edits: [["await this.#file.truncate(this.sizeBytes);\n    // After", "// After"]],
  },
  { bug: "a commit is split at 1,000 operations", rule: "atomicity", edits: [splitAt("1_000")] },
  {
    bug: "a commit is split at 100,000 operations",
    rule: "atomicity",
    edits: [splitAt("100_000")],
  },
  {
    bug: "a commit is split at 16 MiB",
    rule: "atomicity",
    edits: [
      write(`let part = [], bytes = 0;
        for (const op of ops) {
          part.push(op);
          if ((bytes += op.value?.length ?? 0) < 16 << 20) continue;
          await log.commit(part);
          part = [], bytes = 0;
        }
        await log.commit(part);`),
    ],
  },
  {
    bug: "a transaction for each bucket",
    rule: "atomicity",
    edits: [
      write(`for (const name of new Set(ops.map((op) => op.bucket))) {
        await log.commit(ops.filter((op) => op.bucket === name));
      }`),
    ],
  },
  {
    bug: "a merge removes the log before the rename",
    rule: "defragment-kill",
    edits: [[RENAME, `await rm(path); ${RENAME}`]],
  },
  {
    bug: "a killed merge's file is used again",
    rule: "defragment-kill",
    edits: [["await rm(mergePath, { force: true });", ""]],
  },
  { bug: "no sync", rule: "durability", edits: [syncIf("false")] },
  {
    bug: "resolving before the sync",
    rule: "durability",
    edits: [
      [SYNC, APPEND],
      [INDEX, `${INDEX} void this.#file.datasync();`],
    ],
  },
  {
    bug: "small commits are not synced",
    rule: "durability",
    edits: [syncIf("frame.length > 512")],
  },
  {
    bug: "deletions are not synced",
    rule: "durability",
    edits: [syncIf("ops.length === 0 || ops.some((op) => op.value)")],
  },
  {
    bug: "a merge is not synced",
    rule: "durability",
    edits: [
      syncIf("!this.isMerging"),
      [
        "await log.copyTo(merged);",
        "merged.isMerging = true; await log.copyTo(merged); merged.isMerging = false;",
      ],
    ],
  },
  {
    bug: "no sync after a merge",
    rule: "durability",
    edits: [syncIf("!this.isMerged"), ["log = merged;", "log = merged; log.isMerged = true;"]],
  },
  {
    bug: "a write error is ignored",
    rule: "full-disk",
    edits: [[APPEND, "await this.#file.appendFile(frame).catch(() => {});"]],
  },
  { bug: "recovery skips long values", rule: "member-kill", edits: RECOVERY_SKIPS_RECORDS },
  { bug: "recovery skips long values", rule: "member-convert", edits: RECOVERY_SKIPS_RECORDS },
  { bug: "a merge drops its last records", rule: "member-compact", edits: MERGE_DROPS_RECORDS },
  {
    bug: "a key that is put after its deletion in one commit is lost",
    rule: "model",
    edits: [write("await log.commit([...ops, ...ops.filter((op) => op.value === undefined)]);")],
  },
  {
    bug: "a large value crashes the process",
    rule: "reads",
    edits: [[INDEX, `if (frame.length > 1e6) process.kill(process.pid, "SIGKILL"); ${INDEX}`]],
    says: /process ended with SIGKILL/,
  },
  {
    bug: "an empty commit never settles",
    rule: "reads",
    edits: [write("await (ops.length === 0 ? new Promise(() => {}) : log.commit(ops));")],
    says: /promise that nothing could settle/,
  },
  {
    bug: "a typo in write",
    rule: "new-store",
    edits: [write("ops.missing.length;")],
    says: /mutant\.mjs:\d+/,
  },
];

/** Writes the engine with these edits into the directory. @returns its path */
export function writeMutant(
  directory: string,
  edits: Mutant["edits"],
  engine = "examples/bitcask-engine.mjs",
): string {
  const example = new URL(`../../../../${engine}`, import.meta.url);
  let source = readFileSync(example, "utf8");
  for (const [text, replacement] of edits) {
    const count = source.split(text).length - 1;
    if (count !== 1) throw new Error(`the example has this ${count} times, not once: ${text}`);
    source = source.replace(text, () => replacement);
  }
  const path = join(directory, "mutant.mjs");
  writeFileSync(path, source.replace(/(?<= from ")(?!node:)[^"]+/g, locationOf));
  return path;
}

/** A mutant lies in a temporary directory, where Node can't resolve a package by its name. */
function locationOf(name: string): string {
  const api = new URL("../../../backends/src/engine-api.ts", import.meta.url);
  if (name.includes("kvorum")) return api.href;
  return pathToFileURL(createRequire(import.meta.url).resolve(name)).href;
}
