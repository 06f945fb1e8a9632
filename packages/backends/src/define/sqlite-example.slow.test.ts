import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { describe, expect, test } from "vitest";
import { loadEngine } from "../engines/load-engine.ts";
import { testKit } from "../testing/test-kit.ts";

/** The engines in examples/, unchanged: they import `kvorum/engine` from the built package. */

const inRoot = (path: string) => fileURLToPath(new URL(`../../../../${path}`, import.meta.url));
const sqlite = inRoot("examples/sqlite-engine.mjs");

describe.each(["bitcask", "sqlite"])("the %s example", (name) => {
  // SQLite's queries skip the records of some corrupt pages, which only the built-in engine checks.
  const knownNote =
    name === "sqlite" ? /corrupt at byte \d+, records are silently lost/ : undefined;
  testKit(inRoot(`examples/${name}-engine.mjs`), knownNote);
});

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
