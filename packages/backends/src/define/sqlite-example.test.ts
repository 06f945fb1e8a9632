import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { testEngine } from "../conformance/index.js";
import { loadEngine } from "../load-engine.js";

/** The example of docs/writing-an-engine.md, as somebody has it who installed the package `kvorum`. */

const place = mkdtempSync(join(tmpdir(), "kvorum-example-"));
afterAll(() => rmSync(place, { recursive: true }));

const example = readFileSync(new URL("../../testdata/sqlite-engine.mjs", import.meta.url), "utf8");
const built = (file: string) => JSON.stringify(new URL(`../../dist/${file}`, import.meta.url).href);

// The library that works in this version of Node.
const sqlite = join(place, "sqlite.mjs");
writeFileSync(
  sqlite,
  `import { loadSqlite } from ${built("sqlite/library.js")}; export default loadSqlite();`,
);
const engine = join(place, "sqlite-engine.mjs");
writeFileSync(
  engine,
  example
    .replace('"kvorum/engine"', built("define/index.js"))
    .replace('"better-sqlite3"', JSON.stringify(sqlite)),
);

testEngine({ engine, test });

test("the page on engines shows it as it is tested", () => {
  const page = readFileSync(
    new URL("../../../../docs/writing-an-engine.md", import.meta.url),
    "utf8",
  );
  expect(page).toContain(example);
});

test("it takes settings behind its name, in the thread too", async () => {
  const directory = join(place, "store");
  const store = await (await loadEngine(`${engine}?cache=1MB&synchronous=OFF`)).open({ directory });
  await store.commit([{ bucket: "key", key: Buffer.of(1), value: Buffer.of(2) }]);
  expect(store.get("key", Buffer.of(1))).toEqual(Buffer.of(2));
  await store.close();
});
