import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import type { WatchResponse } from "../api/messages.ts";
import { DeletionSearch, SILENCE_MS } from "./deletion-search.ts";

/** Searches a store that is compacted at 50. Like etcd's, its watch stays open after the replay. */
async function findLast(batches: readonly WatchResponse[]) {
  const clock = new SimulatedClock();
  const search = new DeletionSearch({
    key: "k",
    clock,
    store: { get: async () => undefined },
    async *watch({ start_revision }, { signal }) {
      yield { created: true };
      if (Number(start_revision) < 50) yield { canceled: true, compact_revision: "50" };
      yield* batches;
      const ended = new Promise((resolve) => signal.addEventListener("abort", resolve));
      clock.advance(SILENCE_MS);
      await ended;
    },
  });
  return search.last(new AbortController().signal);
}

const deleted = (revision: number) => ({
  type: "DELETE" as const,
  kv: { mod_revision: `${revision}` },
});

test("the last deletion of a missing key is found behind a full batch of changes", async () => {
  const full = { events: Array.from({ length: 1_000 }, (_, i) => deleted(100 + i)) };
  const found = await findLast([full, { events: [deleted(2_000), deleted(2_005)] }]);
  expect(found).toEqual({ revision: 2_005, compactedRevision: 50 });
});

test("silence ends the search for a key that has no changes", async () => {
  expect(await findLast([])).toEqual({ revision: undefined, compactedRevision: 50 });
});
