// Members compare their running checksums, and one that differs exits as diverged. So every later
// release must compute the values below, which release 0.4.0 has computed for the same entries.
import { createHash } from "node:crypto";
import { SimulatedClock } from "@kvorum/base";
import { afterEach, expect, test, vi } from "vitest";
import { limits } from "../../packages/mvcc/src/limits.ts";
import { openStore } from "../../packages/mvcc/src/testing/open-store.ts";
import { deleteOf, op, putOf, txnOf } from "../../packages/mvcc/src/testing/requests.ts";
import { AppliedHistory } from "../../packages/server/src/data-dir/history/applied-history.ts";
import { entryOf } from "../../packages/server/src/data-dir/history/test-support.ts";

const ENTRIES = 1_500;
const TERM_ENTRIES = 400;
const VALUE_BYTES = [0, 7, 256, 31, 300, 2_000, 64, 9_000, 150, 1, 500];

afterEach(() => void vi.restoreAllMocks());

/** Puts, a deletion of many keys, a large value, or nothing. Each term begins with a write. */
function requestOf(index: number) {
  const put = (key: number, bytes: number) =>
    op.put(putOf(`key/${key % 90}`, `${index}`.padEnd(bytes, "v").slice(0, bytes)));
  if (index % 13 === 1) return txnOf([]);
  if (index % 97 === 0) return txnOf([op.delete(deleteOf({ key: "key/1", rangeEnd: "key/4" }))]);
  if (index % 211 === 0) return txnOf([put(index, 10), put(index + 1, 100_000)]);
  const count = index % 5 === 0 ? 3 : 1;
  const bytes = VALUE_BYTES[index % VALUE_BYTES.length]!;
  return txnOf(Array.from({ length: count }, (_, i) => put(index + i, bytes)));
}

test.each([
  ["writes of one time slice", {}],
  ["writes that pause", { writeStepUnits: limits.rangeFetchUnits, writeSliceSteps: 1 }],
  ["few gathered bytes", { sumGatherBytes: 400 }],
])("the running checksum has the values of 0.4.0, with %s", async (_, changedLimits) => {
  for (const [name, value] of Object.entries(changedLimits)) {
    vi.spyOn(limits, name as "sumGatherBytes", "get").mockReturnValue(value as never);
  }
  const history = new AppliedHistory(new SimulatedClock(), {
    index: 0,
    origin: undefined,
    epochs: [],
  });
  const { store, close } = await openStore({ store: { sum: history.sum } });
  const samples = createHash("sha256");
  for (let index = 1; index <= ENTRIES; index++) {
    const write = store.beginTxn(requestOf(index));
    while (!write.runSlice()) if (index % 3 === 0) history.samples();
    // A peer's probe arrives while the entry's records are written, but not yet visible.
    if (index % 170 === 0) samples.update(JSON.stringify(history.samples()));
    const term = 2 + Math.floor(index / TERM_ENTRIES);
    history.applying(entryOf({ index, term }), store.currentRevision);
    write.end();
  }
  await close();
  expect(history.build().epochs.map(({ sum }) => sum)).toEqual([
    4187426404, 1035711782, 302664894, 3055271087,
  ]);
  expect(samples.digest("hex").slice(0, 16)).toBe("a362b53d6c24a19e");
});
