import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { loadEngine } from "../engines/load-engine.ts";

/** The SQLite engine in examples/, unchanged: it imports `kvorum/engine` from the built package. */

const inRoot = (path: string) => fileURLToPath(new URL(`../../../../${path}`, import.meta.url));
const sqlite = inRoot("examples/sqlite-engine.mjs");

test("the code that the guide quotes from the SQLite example is as it is tested", () => {
  const page = readFileSync(inRoot("docs/writing-an-engine.md"), "utf8");
  const [, quoted = ""] = /```js\n(.+?)```/s.exec(page) ?? [];
  const linesOf = (code: string) =>
    code
      .split("\n")
      .map((line) => line.trim())
      .filter((line) => line !== "" && !line.startsWith("//"));
  expect(quoted).toContain("defineEngine(");
  expect(linesOf(readFileSync(sqlite, "utf8"))).toEqual(expect.arrayContaining(linesOf(quoted)));
});

test("the SQLite example takes settings behind its name, in the thread too", async () => {
  const directory = scratchDirectory("example");
  const store = await (await loadEngine(`${sqlite}?cache=1MB&synchronous=OFF`)).open({ directory });
  await store.commit([{ bucket: "key", key: Buffer.of(1), value: Buffer.of(2) }]);
  expect(store.get("key", Buffer.of(1))).toEqual(Buffer.of(2));
  await store.close();
});
