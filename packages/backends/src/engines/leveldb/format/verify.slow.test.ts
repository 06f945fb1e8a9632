import { copyFileSync, cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MessageChannel } from "node:worker_threads";
import { scratchDirectory } from "@kvorum/base/testing";
import { collectNow, noise, revisionKey } from "@kvorum/conformance";
import { beforeAll, expect, test } from "vitest";
import type { Op, ScanRange } from "../../../port/port.ts";
import { serveVerification } from "../../../shared/scan/serve-verification.ts";
import { engine } from "../engine.ts";
import { storedRange } from "../key-codec.ts";
import { CheckedBlocks } from "./checked-blocks.ts";
import { readLiveFiles } from "./read-live-files.ts";
import { RecordMerge } from "./record-cursor.ts";
import { StoreFiles } from "./store-files.ts";
import { TableFiles } from "./table-files.ts";
import { verifyLogs } from "./verify-logs.ts";
import { verifyTables } from "./verify-tables.ts";
import type { LiveFiles } from "./version-edit.ts";

const parent = scratchDirectory("verify");
const source = join(parent, "source");

/** The files of a store that is still open: what a kill would leave, with commits in the log. */
const killed = join(parent, "killed");
let live: LiveFiles;

const COMMITS = 66;
const RECORDS_PER_COMMIT = 300;

beforeAll(async () => {
  const store = await engine.open({ directory: source });
  const batch = (commit: number): Op[] =>
    Array.from({ length: RECORDS_PER_COMMIT }, (_, sub) => {
      return { bucket: "key", key: revisionKey(commit, sub), value: noise(400, commit + sub) };
    });
  for (let commit = 0; commit < 60; commit++) await store.commit(batch(commit));
  await store.defragment(() => {});
  for (let commit = 60; commit < COMMITS; commit++) await store.commit(batch(commit));
  await engine.open({ directory: killed }).then((empty) => empty.close());
  for (const name of readdirSync(killed)) rmSync(join(killed, name));
  for (const name of readdirSync(source)) copyFileSync(join(source, name), join(killed, name));
  await store.close();
  live = (await readLiveFiles(killed))!;
});

test("whole files pass", async () => {
  expect(filesEnding(".ldb").length).toBeGreaterThan(0);
  await verifyAll();
  await verifyLogs(killed, live);
});

test("corruption is ignored in files that an interrupted compaction has left", async () => {
  expect(live.tables.size).toBe(filesEnding(".ldb").length);
  const unfinished = join(killed, "999999.ldb");
  writeFileSync(unfinished, noise(5_000, 1));
  const old = join(killed, "000001.log");
  writeFileSync(old, noise(5_000, 2));
  await verifyAll();
  await verifyLogs(killed, live);
  rmSync(unfinished);
  rmSync(old);
});

/** Opens a copy of the killed store, since recovery changes the files, and expects whole commits. */
async function expectCommits(count: number): Promise<void> {
  const directory = scratchDirectory("recovered");
  cpSync(killed, directory, { recursive: true });
  const store = await engine.open({ directory });
  try {
    const records = await collectNow(store, "key");
    expect(records.length).toBe(count * RECORDS_PER_COMMIT);
    const lastKey = revisionKey(count - 1, RECORDS_PER_COMMIT - 1);
    expect(records.at(-1)?.[0]).toBe(Buffer.from(lastKey).toString("latin1"));
  } finally {
    await store.close();
  }
}

test("a log that ends within a record loses that commit, which was never acknowledged", async () => {
  const log = logFile();
  const bytes = readFileSync(log);
  await expectCommits(COMMITS);
  for (const cut of [1, 100, 50_000]) {
    writeFileSync(log, bytes.subarray(0, bytes.length - cut));
    await verifyLogs(killed, live);
    await expectCommits(COMMITS - 1);
  }
  writeFileSync(log, bytes);
});

test("a last record with a sector of zeros is dropped: power was lost before the sync", async () => {
  const log = logFile();
  const bytes = readFileSync(log);
  const end = bytes.length - (bytes.length % 512);
  writeFileSync(log, Buffer.from(bytes).fill(0, end - 512, end));
  await verifyLogs(killed, live);
  await expectCommits(COMMITS - 1);
  writeFileSync(log, bytes);
});

test("any changed byte of a log is found, also in its last record", async () => {
  const log = logFile();
  const bytes = readFileSync(log);
  const places = [bytes.length - 1, bytes.length - 2_000];
  for (let at = 0; at < bytes.length - 32_768; at += 9_973) places.push(at);
  for (const at of places) {
    const damaged = Buffer.from(bytes);
    damaged[at]! ^= 0xff;
    writeFileSync(log, damaged);
    await expect(verifyLogs(killed, live), `byte ${at}`).rejects.toMatchObject({ code: "CORRUPT" });
    await expect(engine.open({ directory: killed })).rejects.toThrow(log);
  }
  writeFileSync(log, bytes);
});

test("any changed byte of a table is found", async () => {
  const [table] = filesEnding(".ldb");
  const bytes = readFileSync(table!);
  // Between the handles and the magic number the footer has padding that says nothing.
  const covered = bytes.length - 48;
  for (let at = 0; at < covered; at += Math.floor(covered / 97)) {
    const damaged = Buffer.from(bytes);
    damaged[at]! ^= 0xff;
    writeFileSync(table!, damaged);
    await expect(verifyAll(), `byte ${at}`).rejects.toMatchObject({
      code: "CORRUPT",
      message: expect.stringContaining(table!),
    });
  }
  writeFileSync(table!, bytes);
});

test("what a scan has read counts as verified, and nothing else does", async () => {
  const [table] = filesEnding(".ldb");
  const bytes = readFileSync(table!);
  const checked = new CheckedBlocks();
  await scanFiles({}, checked);
  const middle = Buffer.from(bytes);
  middle[bytes.length >> 1]! ^= 0xff;
  writeFileSync(table!, middle);
  await verifyLarge(checked);
  await expect(verifyLarge(new CheckedBlocks())).rejects.toThrow(table!);
  await expect(scanFiles({}, new CheckedBlocks())).rejects.toThrow(table!);

  writeFileSync(table!, bytes);
  const part = new CheckedBlocks();
  await scanFiles({ end: revisionKey(1, 0) }, part);
  writeFileSync(table!, middle);
  await expect(verifyLarge(part)).rejects.toThrow(table!);
  writeFileSync(table!, bytes);
});

test("a verification waits while it is paused", async () => {
  const { port1, port2 } = new MessageChannel();
  let steps = 0;
  const work = function* (): Generator<string | undefined, void> {
    for (; steps < 10; steps++) yield undefined;
    yield "key";
  };
  const verified = new Promise((resolve) => port2.once("message", resolve));
  const verification = serveVerification(port1, "file", { steps: work() });
  verification.pause();
  verification.pause();
  verification.resume();
  await new Promise((resolve) => setTimeout(resolve, 20));
  expect(steps).toBe(0);
  verification.resume();
  expect(await verified).toEqual({ kind: "verified", bucket: "key" });
  port2.close();
});

async function scanFiles(range: ScanRange, checked: CheckedBlocks): Promise<void> {
  const stored = storedRange("key", range);
  const tables = [...live.tables.values()];
  const manifest = { file: "", descriptor: -1, length: 0 };
  const files = new StoreFiles(killed, { tables, logs: [], manifest, release: async () => {} });
  try {
    const records = new RecordMerge(killed, files.runs(stored, checked), stored);
    while (records.next() !== undefined);
  } finally {
    await files.close();
  }
}

async function verifyLarge(checked: CheckedBlocks): Promise<void> {
  verify(["large"], checked);
}

function filesEnding(suffix: string): string[] {
  return readdirSync(killed)
    .filter((name) => name.endsWith(suffix))
    .map((name) => join(killed, name));
}

async function verifyAll(): Promise<void> {
  verify(["small", "large"]);
}

function verify(parts: readonly ("small" | "large")[], checked?: CheckedBlocks): void {
  const files = new TableFiles(killed);
  const tables = [...live.tables.keys()].map((number) => files.table(number));
  try {
    for (const _ of verifyTables(tables, parts, checked));
  } finally {
    files.close();
  }
}

function logFile(): string {
  return filesEnding(".log")[0]!;
}
