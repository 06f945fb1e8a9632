import type { Op } from "@kvorum/backends";
import { expect, test } from "vitest";
import { Importer } from "./importer.js";
import { IMPORT_COMMIT_BYTES } from "./limits.js";

/** Batches of three records, of which four make a commit. @returns the first bytes that were committed */
async function importBatches({ copies }: { readonly copies: boolean }) {
  const committed: number[] = [];
  const freed: number[] = [];
  async function commit(ops: readonly Op[], onCopied?: () => void): Promise<void> {
    committed.push(...ops.map(({ value }) => value![0]!));
    if (copies) onCopied?.();
  }
  const importer = new Importer({ commit }, () => {});
  for (const batch of [1, 2, 3, 4, 5]) {
    const values = [0, 1, 2].map(() => Buffer.alloc(IMPORT_COMMIT_BYTES / 4, batch));
    await importer.add("key", { keys: values.map(() => Buffer.from("k")), values }, () => {
      freed.push(batch);
      for (const value of values) value.fill(0);
    });
  }
  await importer.finish();
  return { committed: committed.join(""), freed };
}

test("a batch is freed when the engine has copied its last record, and no sooner", async () => {
  const expected = { committed: "111222333444555", freed: [1, 2, 3, 4, 5] };
  expect(await importBatches({ copies: true })).toEqual(expected);
});

test("no batch is freed for an engine that does not say that it has copied it", async () => {
  expect((await importBatches({ copies: false })).freed).toEqual([]);
});
