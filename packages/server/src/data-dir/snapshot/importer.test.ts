import { type CommitInParts, type Op, packedOf } from "@kvorum/backends";
import { expect, test } from "vitest";
import { Importer } from "./importer.ts";
import { IMPORT_COMMIT_BYTES } from "./limits.ts";

/** Imports five batches, of which two make a commit. Recycling a batch overwrites it. */
async function importBatches({ copies }: { readonly copies: boolean }) {
  /** For each commit, the first byte of each value. */
  const committed: string[] = [];
  const recycled: number[] = [];
  async function commit(ops: readonly Op[]): Promise<void> {
    committed.push(ops.map(({ value }) => value![0]!).join(""));
  }
  function commitInParts(): CommitInParts {
    let firstBytes = "";
    return {
      add: () => expect.unreachable("a packed batch needs no object for each record"),
      addRecords(_, { count, bytes, bounds }) {
        for (let i = 0; i < count; i++) firstBytes += bytes[bounds[3 * i + 1]!];
      },
      commit: async () => void committed.push(firstBytes),
    };
  }
  const importer = new Importer({ commit, ...(copies && { commitInParts }) });
  for (const batch of [1, 2, 3, 4, 5]) {
    const keys = [Buffer.from("a"), Buffer.from("b")];
    const records = packedOf({ keys, values: keys.map(() => Buffer.alloc(VALUE_BYTES, batch)) });
    const { bytes, bounds } = records;
    const values = [1, 4].map((at) => bytes.subarray(bounds[at], bounds[at + 1]));
    const recycle = (): void => {
      recycled.push(batch);
      bytes.fill(0);
    };
    await importer.add("key", { keys, values, packed: { ...records, recycle } });
  }
  await importer.finish();
  return { committed, recycled };
}

const VALUE_BYTES = IMPORT_COMMIT_BYTES / 4;
const COMMITTED = ["1122", "3344", "55"];

test("a batch is recycled when the engine has copied it, and no sooner", async () => {
  const expected = { committed: COMMITTED, recycled: [1, 2, 3, 4, 5] };
  expect(await importBatches({ copies: true })).toEqual(expected);
});

test("no batch is recycled for an engine that borrows it", async () => {
  expect(await importBatches({ copies: false })).toEqual({ committed: COMMITTED, recycled: [] });
});
