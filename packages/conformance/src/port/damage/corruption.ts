import { cp, open, readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import type { Engine } from "@kvorum/backends";
import { type ConformanceContext, Violation } from "../../context.ts";
import { startChild } from "../../process/child.ts";
import { withoutNumbers } from "../assertions.ts";
import { requireDataInDirectory } from "../directory.ts";
import { commitsOf, type Finding, inspect } from "./inspect.ts";
import type { InspectorInput } from "./inspector.ts";

const DAMAGED_BYTES = 64;
/** Where each file is corrupted, as fractions of its non-zero data. */
const FRACTIONS = [0.2, 0.5, 0.8];

/** A copy of the store in which a check has corrupted or removed one file. */
interface Damaged {
  readonly directory: string;
  /** Describes the corruption for a message, such as "without data.log". */
  readonly what: string;
}

/**
 * Flips bytes in each file of a store, and opens the store. The engine should report "CORRUPT". The
 * check fails only if a member would serve wrong data. Silently lost records don't fail it, because
 * a member detects them by comparing the store with its digest, a checksum of the records.
 */
export function testCorruption(context: ConformanceContext): void {
  context.test("damage to a file is reported, never passed on", async (engine, directory) => {
    const commits = 12;
    const copies: Damaged[] = [];
    for (const { name, chunks } of await build(context, engine, directory, commits)) {
      const positions = FRACTIONS.map((fraction) => chunks[Math.floor(fraction * chunks.length)]);
      for (const position of new Set(positions)) {
        if (position === undefined) continue;
        const copy = `${directory}-${copies.length}`;
        await cp(directory, copy, { recursive: true });
        await damage(join(copy, name), position);
        copies.push({ directory: copy, what: `with ${name} corrupt at byte ${position}` });
      }
    }
    judge(context, copies, await inspectAll(context, engine, copies, commits));
  });
}

/**
 * Removes each file of a store in turn. In practice, fsck or an interrupted copy can lose a file.
 */
export function testMissingFile(context: ConformanceContext): void {
  context.test(
    "a store that lacks a file is not taken for a new one",
    async (engine, directory) => {
      const commits = 60;
      const files = await build(context, engine, directory, commits);
      const copies: Damaged[] = [];
      for (const { name } of files) {
        const copy = `${directory}-${copies.length}`;
        await cp(directory, copy, { recursive: true });
        await rm(join(copy, name));
        copies.push({ directory: copy, what: `without ${name}` });
      }
      const findings = await inspectAll(context, engine, copies, commits);
      for (const [i, { name, chunks, otherChunks }] of files.entries()) {
        const { kind } = findings[i]!;
        // Losing the removed file's own records is unavoidable. The engine is to blame only if most
        // records were in other files, and it ignores or removes those.
        if (!["empty", "older", "noticed"].includes(kind) || otherChunks < 2 * chunks.length)
          continue;
        const isDestroyed = countChunks(await filesOf(copies[i]!.directory)) < otherChunks / 4;
        if (kind !== "empty" && !isDestroyed) continue;
        const seen = isDestroyed
          ? `without ${name}, the store opens, and removes the records in its other files`
          : `without ${name}, the store opens as empty, though other files have its records`;
        throw new Violation(seen, {
          likelyCause:
            "the engine or its library begins a new store, which removes or overwrites the old " +
            "one. If that file is missing beside files with data, throw a BackendError " +
            '"CORRUPT" before anything is changed',
        });
      }
      judge(context, copies, findings);
    },
  );
}

/**
 * Fails the check if any copy returned wrong data. Milder problems, such as a crash or lost
 * records, are only noted, once for each kind.
 */
function judge(context: ConformanceContext, copies: readonly Damaged[], findings: Finding[]) {
  const noted = new Set<string>();
  for (const [i, finding] of findings.entries()) {
    const { what } = copies[i]!;
    if (finding.kind === "wrong") {
      const likelyCause = finding.message.includes("from get is missing")
        ? "get trusts an index or a filter that it does not check, and that scans don't use"
        : "a value is returned without a check of its checksum";
      throw new Violation(`${what}, ${finding.message}`, { likelyCause });
    }
    const note = noteOf(finding);
    if (note !== undefined && !noted.has(finding.kind)) context.note(`${what}, ${note}`);
    noted.add(finding.kind);
  }
}

function noteOf(finding: Finding): string | undefined {
  const line = "message" in finding ? finding.message.split("\n", 1)[0] : "";
  if (finding.kind === "error") return `the error is no "CORRUPT" that names the store: ${line}`;
  if (finding.kind === "crash") return `the process ${line}; a member would end too`;
  if (finding.kind === "noticed") return "records are silently lost; a member notices that";
  if (finding.kind === "older" || finding.kind === "empty") {
    return `the store is silently ${finding.kind}; a member replays its WAL, or repairs the store`;
  }
  return undefined;
}

/**
 * Fills a store with `count` commits, and returns the files to corrupt. Among files whose names
 * differ only in numbers, it picks the first, the middle and the last one.
 */
async function build(
  context: ConformanceContext,
  engine: Engine,
  directory: string,
  count: number,
) {
  context.skipUnlessPersistent(engine);
  await requireDataInDirectory(context, engine, directory);
  let store = await engine.open({ directory });
  let made = 0;
  for (const ops of commitsOf(count)) {
    await store.commit(ops);
    // Reopening makes many engines move the records of their log into other files.
    if (++made !== 50) continue;
    await store.close();
    store = await engine.open({ directory });
  }
  await store.close();
  const files = await filesOf(directory);
  const total = countChunks(files);
  return files
    .filter((file) => {
      const alike = files.filter(({ name }) => withoutNumbers(name) === withoutNumbers(file.name));
      return [0, alike.length >> 1, alike.length - 1].includes(alike.indexOf(file));
    })
    .map((file) => ({ ...file, otherChunks: total - file.chunks.length }));
}

interface DataFile {
  readonly name: string;
  /** The offsets of the file's chunks that are not all zeros. */
  readonly chunks: readonly number[];
}

async function filesOf(directory: string): Promise<DataFile[]> {
  const files: DataFile[] = [];
  for (const name of (await readdir(directory, { recursive: true })).sort()) {
    const path = join(directory, name);
    if (!(await stat(path)).isFile()) continue;
    files.push({ name, chunks: chunksWithData(await readFile(path)) });
  }
  return files;
}

function countChunks(files: readonly DataFile[]): number {
  return files.reduce((sum, { chunks }) => sum + chunks.length, 0);
}

/** Finds the chunks that are not all zeros. Corrupting preallocated space would prove nothing. */
function chunksWithData(bytes: Buffer): number[] {
  const zeros = Buffer.alloc(DAMAGED_BYTES);
  const offsets: number[] = [];
  for (let at = 0; at < bytes.length; at += DAMAGED_BYTES) {
    const end = Math.min(at + DAMAGED_BYTES, bytes.length);
    if (bytes.compare(zeros, 0, end - at, at, end) !== 0) offsets.push(at);
  }
  return offsets;
}

/**
 * Inspects the copies in a child process, and starts a new child after each crash. An engine that
 * was given as an object is inspected in this process, because no child can load it.
 */
async function inspectAll(
  context: ConformanceContext,
  engine: Engine,
  copies: readonly Damaged[],
  commits: number,
): Promise<Finding[]> {
  const findings: Finding[] = [];
  const onReport = (finding: Finding): void => {
    findings.push(finding);
    context.noteProgress();
  };
  while (findings.length < copies.length) {
    const directories = copies.slice(findings.length).map(({ directory }) => directory);
    if (context.isLoadable) {
      const input: InspectorInput = { backend: context.loadable(), directories, commits };
      const script = new URL("./inspector.ts", import.meta.url);
      const message = await startChild(script, { input, onReport }).ended;
      if (findings.length < copies.length) onReport({ kind: "crash", message });
    } else onReport(await inspect(engine, directories[0]!, commits));
  }
  return findings;
}

/** Inverts some bytes of a file. */
export async function damage(path: string, position: number): Promise<void> {
  await using handle = await open(path, "r+");
  const bytes = Buffer.alloc(DAMAGED_BYTES);
  const { bytesRead } = await handle.read(bytes, 0, DAMAGED_BYTES, position);
  for (let i = 0; i < bytesRead; i++) bytes[i] = ~bytes[i]!;
  await handle.write(bytes, 0, bytesRead, position);
}
