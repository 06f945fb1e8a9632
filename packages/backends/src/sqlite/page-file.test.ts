import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { collectNow } from "../conformance/context.js";
import { revisionKey } from "../conformance/model.js";
import { engine } from "./engine.js";

test("a store is scanned while only its journal reaches beyond the lock at 1 GiB", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-sqlite-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const store = await engine.open({ directory });
  onTestFinished(() => store.close());
  const value = Buffer.alloc(1_000_000, 1);
  let count = 0;
  const commit = () =>
    store.commit(
      Array.from({ length: 16 }, () => ({ bucket: "key", key: revisionKey(count++, 0), value })),
    );
  while (count < 1_024) await commit();
  const start = revisionKey(count, 0);
  await store.commit([{ bucket: "meta", key: Buffer.of(1), value: Buffer.of(1) }]);
  // It keeps what follows out of the file.
  const older = await store.view();
  for (let i = 0; i < 4; i++) await commit();
  expect((await collectNow(store, "key", { start })).length).toBe(64);
  await older.close();
}, 120_000);
