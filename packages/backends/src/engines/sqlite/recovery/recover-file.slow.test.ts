import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { expect, test } from "vitest";
import type { Backend } from "../../../port/port.ts";
import { openConnection } from "../connection.ts";
import { engine } from "../engine.ts";
import { TestStore } from "../test-store.ts";
import { recoverFile } from "./recover-file.ts";

const parent = scratchDirectory("settle");

const VALUE_BYTES = 900;

function records(first: number, count: number): (readonly [Buffer, Buffer])[] {
  return Array.from({ length: count }, (_, i) => [
    revisionKey(first + i, 0),
    noise(VALUE_BYTES, first + i),
  ]);
}

/** The files as a process leaves them that is killed now. */
function killedCopy(file: string, name: string): string {
  const directory = join(parent, name);
  mkdirSync(directory);
  const copy = join(directory, "data.sqlite");
  for (const end of ["", "-wal"]) copyFileSync(file + end, copy + end);
  return copy;
}

test("pages that a failed checkpoint added are not built upon", async () => {
  const store = new TestStore(join(parent, "failed.sqlite"));
  store.put("key", records(0, 500));
  store.writer.pragma("wal_checkpoint(TRUNCATE)");
  const durableBytes = statSync(store.file).size;
  store.put("key", records(400, 500));
  // Stands for one that failed: the pages are in the system's cache, and the journal is kept.
  store.writer.pragma("wal_checkpoint(PASSIVE)");
  const file = killedCopy(store.file, "failed");
  const expected = store.select("key");
  store.close();
  expect(statSync(file).size).toBeGreaterThan(durableBytes);

  await recoverFile(file);
  const keptBytes = statSync(file).size;
  const next = new TestStore(file);
  next.put("key", records(400, 10));
  next.writer.pragma("wal_checkpoint(TRUNCATE)");
  next.close();

  // After a power loss ext4 reads as zeros what was written over pages of the failed checkpoint.
  const lostBytes = Math.max(0, keptBytes - durableBytes);
  const handle = await open(file, "r+");
  await handle.write(Buffer.alloc(lostBytes), 0, lostBytes, durableBytes);
  await handle.close();
  const last = new TestStore(file);
  expect(last.writer.pragma("integrity_check", { simple: true })).toBe("ok");
  expect(last.select("key") === expected).toBe(true);
  last.close();
});

/** Another program that reads a store, until its input ends. */
async function startReader(file: string): Promise<ChildProcess> {
  const module = new URL("../connection.ts", import.meta.url);
  const script = join(parent, "reader.mjs");
  writeFileSync(
    script,
    `import { openConnection } from ${JSON.stringify(module.href)};
    const connection = openConnection(process.argv[2]);
    console.log(connection.prepare('SELECT count(*) FROM "key"').pluck().get());
    process.stdin.on("end", () => connection.close()).resume();`,
  );
  const reader = spawnProgram(process.execPath, [script, file], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  await Promise.race([
    once(reader.stdout, "data"),
    once(reader, "exit").then(([code]) => Promise.reject(new Error(`the reader ended: ${code}`))),
  ]);
  return reader;
}

async function endReader(reader: ChildProcess): Promise<void> {
  const exit = once(reader, "exit");
  reader.stdin!.end();
  expect((await exit)[0]).toBe(0);
}

function put(store: Backend, first: number): Promise<void> {
  return store.commit(records(first, 50).map(([key, value]) => ({ bucket: "key", key, value })));
}

test("a program that reads the store may stay while it is closed and opened", async () => {
  const directory = join(parent, "restarted");
  const file = join(directory, "data.sqlite");
  const first = await engine.open({ directory });
  await put(first, 0);
  const reader = await startReader(file);
  await first.close();
  const second = await engine.open({ directory });
  await put(second, 50);
  await second.close();
  await endReader(reader);
  const connection = openConnection(file);
  expect(connection.prepare('SELECT count(*) FROM "key"').pluck().get()).toBe(100);
  connection.close();
});

test("after an unclean end another program must leave before the start", async () => {
  const killed = new TestStore(join(parent, "killed.sqlite"));
  killed.put("key", records(0, 50));
  const file = killedCopy(killed.file, "killed");
  killed.close();
  const directory = join(parent, "killed");
  const reader = await startReader(file);
  await expect(engine.open({ directory })).rejects.toMatchObject({
    code: "LOCKED",
    message: expect.stringContaining("end that program"),
  });
  await endReader(reader);
  const store = await engine.open({ directory });
  expect(store.get("key", revisionKey(49, 0))).toHaveLength(VALUE_BYTES);
  await store.close();
});
