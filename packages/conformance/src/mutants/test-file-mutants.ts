import type { Mutant } from "./test-mutants.ts";

/** Bugs in how an engine handles its files: syncs, rotations, merges, recovery and descriptors. */

export const SEGMENTS = "packages/ctl/testdata/segment-engine.mjs";
export const LEVEL = "packages/ctl/testdata/level-engine.mjs";
export const LMDB = "packages/ctl/testdata/lmdb-engine.mjs";

type Edit = Mutant["edits"][number];

const bitcask = (rule: string, bug: string, says: RegExp, ...edits: Edit[]): Mutant => {
  return { rule, bug, says, edits };
};
const segments = (...mutant: Parameters<typeof bitcask>): Mutant => {
  return { ...bitcask(...mutant), engine: SEGMENTS };
};

const WITH_FS: Edit = ['from "node:crypto";', 'from "node:crypto"; import fs from "node:fs";'];

// The mutants replace these texts of the Bitcask example.
const APPEND = "await this.#file.appendFile(frame);";
const SYNC = `${APPEND}\n      await this.#file.datasync();`;
const SWAP = "await rename(mergePath, path);\n          await syncDirectory(directory);";
const OPEN = "let log = await Log.open(path);";
const CLOSE = "close: () => log.close(),";
const afterAppend = (code: string): Edit => [SYNC, `${APPEND} ${code}`];

// The mutants replace these texts of the example engine with segments.
const COMMIT = "await this.file.appendFile(frame);\n    await this.file.datasync();";
const OUTPUT = "await writeFile(this.path(output), encode(kept), { flush: true });";
const MANIFEST = 'await writeFile(this.path("manifest.new"), manifest, { flush: true });';
const RENAME = 'await rename(this.path("manifest.new"), this.path("manifest"));';
const LISTED = `${RENAME}\n      await this.syncDirectory();`;
const NO_ROTATION_SYNC: Edit = [
  "await old?.close();\n    await this.syncDirectory();",
  "await old?.close();",
];
const LIST_OUTPUT = "await this.list((names) => names.toSpliced(";
const REMOVE_INPUTS = "for (const input of inputs) await rm(this.path(input));";
const HALF_MADE =
  'if ((await stat(this.path(name))).size > 0) throw corrupt("the manifest is missing");';
const SEGMENT_BYTES = "const SEGMENT_BYTES = 2 << 20;";
const LEAKED_ROTATION: Edit = ["await old?.close();", "(globalThis.leaked ??= []).push(old);"];
const NO_MERGES: Edit = ["const MERGED_SEGMENTS = 4;", "const MERGED_SEGMENTS = Infinity;"];
/** As a sort by name does, this puts 10.seg before 9.seg. It keeps the order of the others. */
const TEN_BEFORE_NINE: Edit = [
  "for (const name of this.names) {",
  "for (const name of this.names.toSorted((left, right) => right.length - left.length)) {",
];
/** A merge writes and syncs `from`, and leaves it to this code to make its output, `to`, of that. */
const outputBy = (code: string): Edit[] => [
  WITH_FS,
  [
    OUTPUT,
    `const [from, to] = [this.path("merged"), this.path(output)];
    await writeFile(from, encode(kept), { flush: true });
    ${code}; await rm(from, { force: true });`,
  ],
];
const WITH_LIBC: Edit = [
  'from "node:path";',
  'from "node:path"; import koffi from "koffi"; const libc = koffi.load(null);',
];
const OPEN_BOTH = `const { size } = await stat(from);
  const [source, target] = [fs.openSync(from), fs.openSync(to, "w+")];`;
const CLOSE_BOTH = "fs.closeSync(source); fs.closeSync(target)";

const UNSYNCED = /commit \d+ was acknowledged, though no write of it was synced/;
const ACKNOWLEDGED = /failed with EIO during a commit, and it was acknowledged/;

/** The first mutant of each rule is the cheapest one, and every CI run tests it. */
export const FILE_MUTANTS: readonly Mutant[] = [
  bitcask(
    "syncs",
    "each 50th commit is not synced",
    /^commit 50 was acknowledged/,
    afterAppend("if ((this.count = (this.count ?? 0) + 1) % 50) await this.#file.datasync();"),
  ),
  bitcask(
    "syncs",
    "each 1,000th commit is not synced",
    /^commit 1000 was acknowledged/,
    afterAppend("if ((this.count = (this.count ?? 0) + 1) % 1000) await this.#file.datasync();"),
  ),
  bitcask(
    "syncs",
    "deletions are not synced",
    UNSYNCED,
    afterAppend("if (ops.length === 0 || ops.some((op) => op.value)) await this.#file.datasync();"),
  ),
  bitcask("syncs", "the sync precedes the write", UNSYNCED, [
    SYNC,
    `await this.#file.datasync(); ${APPEND}`,
  ]),
  bitcask("syncs", "the sync is not awaited", UNSYNCED, afterAppend("void this.#file.datasync();")),
  segments(
    "syncs",
    "the first commit in a new segment is not synced",
    /no write of it was synced|\.seg lacks/,
    [
      COMMIT,
      `await this.file.appendFile(frame);
      if (this.fileBytes > 0 || this.names.length < 3) await this.file.datasync();`,
    ],
  ),
  segments("syncs", "a merge's output is not synced", /\.seg lacks \d+ bytes/, [
    OUTPUT,
    "await writeFile(this.path(output), encode(kept));",
  ]),
  segments(
    "syncs",
    "a merge's output is an unsynced copy",
    /\.seg lacks \d+ bytes/,
    ...outputBy("await fs.promises.copyFile(from, to)"),
  ),
  segments(
    "syncs",
    "a merge's output is filled by sendfile, and not synced",
    /\.seg lacks \d+ bytes/,
    WITH_LIBC,
    ...outputBy(`${OPEN_BOTH} fs.ftruncateSync(target, size);
      libc.func("long sendfile(int, int, void *, size_t)")(target, source, null, size);
      ${CLOSE_BOTH}`),
  ),
  segments(
    "syncs",
    "a merge's output is filled through a memory map, and not synced",
    /\.seg lacks \d+ bytes/,
    WITH_LIBC,
    ...outputBy(`${OPEN_BOTH} fs.ftruncateSync(target, size);
      const map = libc.func("void *mmap(void *, size_t, int, int, int, long)");
      libc.func("long read(int, void *, size_t)")(source, map(null, size, 3, 1, target, 0), size);
      ${CLOSE_BOTH}`),
  ),
  segments(
    "syncs",
    "the manifest is synced only after its rename",
    /rename.*manifest lacks/,
    [MANIFEST, 'await writeFile(this.path("manifest.new"), manifest);'],
    [
      RENAME,
      `${RENAME} const file = await open(this.path("manifest"));
      await file.sync(); await file.close();`,
    ],
  ),
  {
    rule: "syncs",
    bug: "LMDB does not sync",
    engine: LMDB,
    says: UNSYNCED,
    edits: [["overlappingSync: false", "overlappingSync: false, noSync: true"]],
  },

  bitcask("directory-sync", "no sync after a merge's rename", /the former data\.log is back/, [
    SWAP,
    "await rename(mergePath, path);",
  ]),
  segments("directory-sync", "no sync after a rotation", /\.seg is gone/, NO_ROTATION_SYNC, [
    LISTED,
    `${RENAME} if (names.length <= this.names.length) await this.syncDirectory();`,
  ]),
  segments("directory-sync", "no sync after the manifest's rename", /former manifest is back/, [
    LISTED,
    RENAME,
  ]),
  segments(
    "directory-sync",
    "a merge removes its inputs before its manifest is durable",
    /former manifest is back/,
    [LISTED, `${RENAME} if (names.length > this.names.length) await this.syncDirectory();`],
  ),
  {
    rule: "directory-sync",
    bug: "LevelDB's new log is not named durably",
    engine: LEVEL,
    says: /\.log is gone/,
    edits: [["await folder.sync();", ""]],
  },

  bitcask(
    "failed-sync",
    "the error of a sync is ignored",
    ACKNOWLEDGED,
    afterAppend("await this.#file.datasync().catch(() => {});"),
  ),
  bitcask(
    "failed-sync",
    "a failed sync is retried",
    ACKNOWLEDGED,
    afterAppend("await this.#file.datasync().catch(() => this.#file.datasync());"),
  ),
  segments(
    "failed-sync",
    "a merge ignores the error of its sync",
    /EIO during a defrag.*power cut/,
    [OUTPUT, `await writeFile(this.path(output), encode(kept), { flush: true }).catch(() => {});`],
  ),
  bitcask("failed-sync", "the error of a directory's sync is ignored", /the directory failed/, [
    SWAP,
    "await rename(mergePath, path); await syncDirectory(directory).catch(() => {});",
  ]),

  segments("failed-write", "a merge ignores a write error", /ENOSPC during a defrag/, [
    OUTPUT,
    `await writeFile(this.path(output), encode(kept), { flush: true }).catch(() => {});`,
  ]),
  bitcask("failed-write", "a commit ignores a write error", /ENOSPC during a commit/, [
    APPEND,
    "await this.#file.appendFile(frame).catch(() => {});",
  ]),

  segments("open-kill", "a half-made store is refused", /during the first open/, [
    HALF_MADE,
    'throw corrupt("the manifest is missing");',
  ]),
  bitcask(
    "open-kill",
    "a header is not written again after a kill",
    /during the first open/,
    WITH_FS,
    [
      OPEN,
      `const version = join(directory, "version");
      if (!fs.existsSync(version)) fs.writeFileSync(version, "1");
      if (fs.readFileSync(version, "utf8") !== "1") throw new Error("an unknown version");
      ${OPEN}`,
    ],
  ),
  bitcask(
    "open-kill",
    "recovery rewrites the log in place",
    /during recovery, after open/,
    WITH_FS,
    [OPEN, `if (fs.existsSync(path)) fs.writeFileSync(path, fs.readFileSync(path)); ${OPEN}`],
  ),
  bitcask(
    "open-kill",
    "recovery removes the log before it renames a copy",
    /recovery, after unlink/,
    WITH_FS,
    [
      OPEN,
      `if (fs.existsSync(path)) {
        fs.copyFileSync(path, mergePath); fs.unlinkSync(path); fs.renameSync(mergePath, path);
      } ${OPEN}`,
    ],
  ),

  segments(
    "merge-kill",
    "the manifest is rewritten in place",
    /after open of manifest/,
    [MANIFEST, 'await writeFile(this.path("manifest"), manifest, { flush: true });'],
    [RENAME, ""],
  ),
  segments(
    "merge-kill",
    "a background merge removes its inputs first",
    /a commit.*is missing/s,
    [LIST_OUTPUT, `if (hasOlder) { ${REMOVE_INPUTS} } ${LIST_OUTPUT}`],
    [`output));\n    ${REMOVE_INPUTS}`, `output)); if (!hasOlder) { ${REMOVE_INPUTS} }`],
  ),

  segments("merges", "a background merge drops tombstones", /which was deleted/, [
    "hasOlder || value !== undefined",
    "value !== undefined",
  ]),
  segments("merges", "a merge keeps the older value", /which was deleted|another value/, [
    "newest.set(record[0], record);",
    "if (!newest.has(record[0])) newest.set(record[0], record);",
  ]),
  segments("merges", "segments are replayed in the order of their names", /reopened/, [
    "for (const name of this.names) {",
    "for (const name of this.names.toSorted()) {",
  ]),
  segments(
    "merges",
    "10.seg is replayed before 9.seg, and a segment has 24 MiB",
    /reopened/,
    TEN_BEFORE_NINE,
    NO_MERGES,
    [SEGMENT_BYTES, "const SEGMENT_BYTES = 24 << 20;"],
  ),
  segments(
    "merges",
    "10.seg is replayed before 9.seg, which is merged soon",
    /reopened/,
    TEN_BEFORE_NINE,
    ["this.names.slice(1, -1)", "this.names.slice(0, -1)"],
  ),
  segments(
    "merges",
    "10.seg is replayed before 9.seg, and only a defragmentation rotates",
    /reopened/,
    TEN_BEFORE_NINE,
    [SEGMENT_BYTES, "const SEGMENT_BYTES = Infinity;"],
    ["this.nextNumber = 1 + Math.max(0,", "this.nextNumber = 1 + Math.max(1,"],
    ["await this.merging;\n    await this.rotate();", "this.nextNumber++; await this.rotate();"],
    ["this.nextNumber++}.seg`;\n    await writeFile", "this.nextNumber - 2}.seg`; await writeFile"],
  ),
  segments("merges", "the commit that rotates the log is not written", /reopened/, [
    "if (this.fileBytes >= SEGMENT_BYTES) await this.rotate();",
    "if (this.fileBytes >= SEGMENT_BYTES) return this.rotate().then(() => this.apply(records));",
  ]),

  bitcask("descriptors", "a view leaks", /^12 views/, WITH_FS, [
    CLOSE,
    `${CLOSE} view() { fs.openSync(path); return { scan: (...all) => log.scan(...all) }; },`,
  ]),
  bitcask(
    "descriptors",
    "a scan that is left early leaks",
    /^12 scans that are left early/,
    WITH_FS,
    [
      "scan: (bucket, range) => log.scan(bucket, range),",
      "*scan(...all) { const fd = fs.openSync(path); yield* log.scan(...all); fs.closeSync(fd); },",
    ],
  ),
  bitcask("descriptors", "close leaks", /^12 closes and opens/, [
    CLOSE,
    "close() { (globalThis.leaked ??= []).push(log); },",
  ]),
  bitcask("descriptors", "a merge leaks the old log", /^12 defragmentations/, [
    "await old.close();",
    // Node ends a process that leaves an open file to the garbage collector.
    "(globalThis.leaked ??= []).push(old);",
  ]),
  segments("descriptors", "a rotation leaks", /^12 commits of 4 MB/, LEAKED_ROTATION),
  segments(
    "descriptors",
    "a rotation leaks, and merged files are removed late",
    /^12 commits of 4 MB/,
    LEAKED_ROTATION,
    [
      "for (const input of inputs) await rm(this.path(input));",
      "for (const input of inputs) setTimeout(rm, 500, this.path(input), { force: true });",
    ],
  ),

  bitcask("defragment-full", "a merge ignores a short write", /defragmentation (on|with)/, [
    APPEND,
    "await this.#file.write(frame).catch(() => {});",
  ]),
  bitcask("defragment-full", "a failed merge is installed", /defragmentation (on|with)/, [
    "await log.copyTo(merged);",
    "await log.copyTo(merged).catch(() => {});",
  ]),

  segments("missing-file", "a store without its manifest is begun anew", /without manifest/, [
    HALF_MADE,
    "",
  ]),
  segments(
    "missing-file",
    "a store without one of its segments is begun anew",
    /without \d+\.seg/,
    [
      'this.names = text.split(" ");',
      'this.names = text.split(" ").every((name) => found.includes(name)) ? text.split(" ") : [];',
    ],
  ),
  {
    rule: "missing-file",
    bug: "LevelDB begins anew without CURRENT",
    engine: LEVEL,
    says: /without CURRENT/,
    edits: [['!names.includes("CURRENT")', "false"]],
  },

  {
    rule: "corruption",
    bug: "values have no checksum",
    engine: "packages/backends/testdata/log-engine.mjs",
    says: /corrupt at byte.*differs/,
    edits: [
      ["line.slice(0, 64) !== hashOf(text)", "false"],
      ['Buffer.from(value, "hex")', 'Buffer.from(value.replace(/[^0-9a-f]/g, "0"), "hex")'],
    ],
  },
  bitcask(
    "corruption",
    "get trusts a filter that has no checksum",
    /filter corrupt.*is missing/,
    WITH_FS,
    [
      OPEN,
      `${OPEN} const filterPath = join(directory, "filter");
      const filter = fs.existsSync(filterPath) ? fs.readFileSync(filterPath) : Buffer.alloc(64);`,
    ],
    [
      "get: (bucket, key) => log.get(",
      "get: (bucket, key) => filter[BUCKETS.indexOf(bucket)] !== 1 ? undefined : log.get(",
    ],
    [
      "write: (ops) => log.commit(ops),",
      `write(ops) {
        for (const { bucket } of ops) filter[BUCKETS.indexOf(bucket)] = 1;
        fs.writeFileSync(filterPath, filter);
        return log.commit(ops);
      },`,
    ],
  ),
];

/**
 * Mutants whose file changes the trace can't explain. Their rule must come out as "not checked".
 */
export const UNEXPLAINED: readonly Mutant[] = [
  ...["syncs", "failed-sync", "directory-sync"].map((rule) =>
    segments(
      rule,
      "an unsynced manifest is moved in from another directory",
      /not explain .*manifest/,
      [MANIFEST, 'const from = this.path("../manifest"); await writeFile(from, manifest);'],
      [RENAME, 'await rename(from, this.path("manifest"));'],
    ),
  ),
  segments(
    "syncs",
    "a merge's output is written under another name, outside the store",
    /not explain .*\.seg/,
    ...outputBy(`await writeFile(to, ""); const link = this.path("../link");
      fs.linkSync(to, link); await writeFile(link, await readFile(from)); await rm(link)`),
  ),
  segments(
    "syncs",
    "a merge's output is preallocated, and then written unseen",
    /not explain .*\.seg/,
    ...outputBy(`await writeFile(to, ""); fs.truncateSync(to, (await stat(from)).size);
      const link = this.path("../link"); fs.linkSync(to, link);
      await writeFile(link, await readFile(from), { flag: "r+" }); await rm(link)`),
  ),
];

export const SYNCED_COPY = outputBy(`await fs.promises.copyFile(from, to);
  const copy = await open(to); await copy.sync().finally(() => copy.close())`);

/**
 * No bug: a sync after the commit's own, whose error is passed over, as that of a checkpoint is. Only
 * the trials have it, and they lack an earlier sync, so it fails in place of the commit's.
 */
export const FURTHER_SYNC: Mutant["edits"] = [
  [
    OPEN,
    `${OPEN}
    globalThis.isTrial = /-\\d$/.test(directory);
    const file = await open(path);
    if (!isTrial) await file.datasync();
    await file.close();`,
  ],
  [SYNC, `${SYNC}\n if (isTrial) await this.#file.datasync().catch(() => {});`],
];

/** Mutants with a weakness that leaves a member's data safe. Their rule passes, with a note. */
export const NOTED: readonly Mutant[] = [
  bitcask("corruption", "corruption is taken for the end of the log", /silently older/, [
    "this.#hasFrameAfter(this.sizeBytes, size)",
    "false",
  ]),
  bitcask("corruption", "corruption crashes the process", /the process ended with SIGKILL/, [
    'throw new BackendError("CORRUPT"',
    'process.kill(process.pid, "SIGKILL"); throw new BackendError("CORRUPT"',
  ]),
  segments("missing-file", "a missing segment is skipped", /silently lost; a member notices/, [
    'this.names = text.split(" ");',
    'this.names = text.split(" ").filter((name) => found.includes(name));',
  ]),
  bitcask("defragment", "a file of 16 MiB is preallocated", /Unless that is preallocation/, [
    "sizeBytes: log.sizeBytes,",
    "sizeBytes: Math.ceil((log.sizeBytes + 1) / 2 ** 24) * 2 ** 24,",
  ]),
];
