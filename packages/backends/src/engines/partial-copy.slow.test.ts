import * as fs from "node:fs";
import { basename, join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import type { Backend, Engine } from "../port/port.ts";
import { loadEngine } from "./load-engine.ts";

/** Stores as a copy that was cut short leaves them. */

const KEYS = ["a", "b", "c"];
const WHOLE = KEYS.join("");

const put = (store: Backend, key: string) =>
  store.commit([{ bucket: "meta", key: Buffer.from(key), value: Buffer.alloc(5_000, key) }]);

/** Without the links of leveldb's background check, which may go at any moment. */
function copyOf(directory: string): string {
  const copy = scratchDirectory("copy");
  const filter = (path: string) => !basename(path).startsWith("unverified-");
  fs.cpSync(directory, copy, { recursive: true, filter });
  return copy;
}

/** A store that was opened for each key, as a kill after the last one leaves it. */
async function killedStore(engine: Engine): Promise<string> {
  const directory = scratchDirectory("store");
  let killed = "";
  for (const key of KEYS) {
    const store = await engine.open({ directory });
    await put(store, key);
    killed = copyOf(directory);
    await store.close();
  }
  return killed;
}

/** The keys that it has, or the code of its refusal. */
async function contentOf(engine: Engine, directory: string): Promise<string> {
  try {
    const store = await engine.open({ directory });
    const found = KEYS.filter((key) => store.get("meta", Buffer.from(key)) !== undefined);
    await store.close();
    return found.join("");
  } catch (error) {
    return (error as { code: string }).code;
  }
}

test.each(["leveldb", "sqlite"])(
  "%s without a file is as it was earlier, or is refused and whole once the file is back",
  async (name) => {
    const engine = await loadEngine(name);
    const source = await killedStore(engine);
    const files = fs.readdirSync(source, { withFileTypes: true }).filter((each) => each.isFile());
    const refused: string[] = [];
    for (const { name: file } of files) {
      const copy = copyOf(source);
      fs.rmSync(join(copy, file));
      const found = await contentOf(engine, copy);
      // The member's log has the last commit, or the member does not start.
      if (found === WHOLE || found === "ab") continue;
      expect(found, file).toMatch(/^(CORRUPT|IO)$/);
      refused.push(file);
      fs.copyFileSync(join(source, file), join(copy, file));
      expect(await contentOf(engine, copy), file).toBe(WHOLE);
    }
    expect(refused).toContain(name === "leveldb" ? "CURRENT" : "data.sqlite");
  },
);

test("leveldb does not go on with a log whose predecessor is missing", async () => {
  const engine = await loadEngine("leveldb");
  const directory = await killedStore(engine);
  const log = fs.readdirSync(directory).find((file) => file.endsWith(".log"))!;
  fs.renameSync(join(directory, log), join(directory, "000099.log"));
  await expect(engine.open({ directory })).rejects.toThrow(`${log} is missing`);
});

test("leveldb under an older copy of itself is refused, and keeps its tables", async () => {
  const engine = await loadEngine("leveldb");
  const directory = scratchDirectory("store");
  const copies: string[] = [];
  for (const key of KEYS) {
    const store = await engine.open({ directory });
    await put(store, key);
    await store.close();
    copies.push(copyOf(directory));
  }
  fs.cpSync(copies[0]!, directory, { recursive: true });
  await expect(engine.open({ directory })).rejects.toThrow("two copies are mixed");
  expect(fs.readdirSync(directory)).toEqual(expect.arrayContaining(fs.readdirSync(copies[2]!)));
});

test("sqlite keeps the journal of a file that is empty", async () => {
  const engine = await loadEngine("sqlite");
  const directory = await killedStore(engine);
  const file = join(directory, "data.sqlite");
  const whole = fs.readFileSync(file);
  fs.truncateSync(file);
  expect(await contentOf(engine, directory)).toBe("CORRUPT");
  fs.writeFileSync(file, whole);
  expect(await contentOf(engine, directory)).toBe(WHOLE);
});

test.each([0, 9_000])("lmdb keeps its file beside %i bytes of a newer one", async (bytes) => {
  const engine = await loadEngine("lmdb");
  const directory = await killedStore(engine);
  const older = join(directory, "data.000001.mdb");
  const newer = join(directory, "data.000002.mdb");
  fs.writeFileSync(newer, fs.readFileSync(older).subarray(0, bytes));
  expect(await contentOf(engine, directory)).toBe("CORRUPT");
  fs.copyFileSync(older, newer);
  expect(await contentOf(engine, directory)).toBe(WHOLE);
  expect(fs.existsSync(older)).toBe(false);
});
