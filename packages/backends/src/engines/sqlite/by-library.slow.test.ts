import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { testByLibrary } from "../../testing/test-by-library.ts";
import { openConnection } from "./connection.ts";
import { engine } from "./engine.ts";

const parent = scratchDirectory("by-library");

testByLibrary("sqlite");

test("a store with another schema is refused, unless SQLite itself is to read it", async () => {
  const directory = join(parent, "store");
  const file = join(directory, "data.sqlite");
  const [first, second] = [Buffer.of(1), Buffer.of(2)];

  let store = await engine.open({ directory });
  await store.commit([{ bucket: "lease", key: first, value: second }]);
  await store.close();

  const connection = openConnection(file);
  connection.exec("CREATE TABLE other (key BLOB PRIMARY KEY, value BLOB, more INTEGER)");
  connection.exec('INSERT INTO other (key, value) SELECT key, value FROM "lease"');
  connection.exec('DROP TABLE "lease"; ALTER TABLE other RENAME TO "lease"');
  connection.close();

  await expect(engine.open({ directory })).rejects.toMatchObject({
    code: "ENGINE",
    message: expect.stringContaining('"lease" in it has another schema'),
  });
  store = await engine.configure!({ reader: "library" }).open({ directory });
  await store.commit([{ bucket: "lease", key: second, value: first }]);
  const view = await store.view();
  for await (const { keys } of view.scan("lease")) expect(keys).toEqual([first, second]);
  expect(store.get("lease", first)).toEqual(second);
  await store.close();
});
