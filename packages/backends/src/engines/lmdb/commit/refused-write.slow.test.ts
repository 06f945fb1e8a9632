import { spawnSync } from "node:child_process";
import { scratchDirectory } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { expect, test } from "vitest";
import { engine } from "../engine.ts";

const PROGRAM = `
const { engine } = await import("${new URL("../engine.ts", import.meta.url)}");
const value = Buffer.alloc(1e7);
for (let i = 0; i < 3; i++) {
  const store = await engine.open({ directory: process.argv[1] });
  const ops = Array.from({ length: 12 }, (_, key) => ({ bucket: "key", key: Buffer.of(key), value }));
  await store.commit(ops).catch((error) => console.log(error.code));
  await store.close();
}`;

// Before 3.5.9 the library wrote the text of this error beyond its memory, once the numbers in it were long.
test("a long write that the system refuses outright does not crash the process", async () => {
  const directory = scratchDirectory("refused");
  const store = await engine.open({ directory });
  await store.commit([{ bucket: "key", key: revisionKey(1, 0), value: noise(12_000_000, 1) }]);
  await store.close();
  const script = 'ulimit -f 8000; exec "$0" --input-type=module -e "$1" "$2"';
  const ended = spawnSync("sh", ["-c", script, process.execPath, PROGRAM, directory]);
  expect([ended.status, ended.signal]).toEqual([0, null]);
  expect(String(ended.stdout)).toMatch(/^((NO_SPACE|IO)\n){3}$/);
});
