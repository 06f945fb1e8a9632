import { createPrng } from "@kvorum/base";
import { expect, onTestFinished, test } from "vitest";
import { openStore, UNTIMED } from "../testing/open-store.ts";
import { deleteOf, putOf } from "../testing/requests.ts";

test("a compaction frees what the measurement has said, and hardly more than was asked", async () => {
  const { store, buffered, close } = await openStore(UNTIMED);
  onTestFinished(close);
  const prng = createPrng(7);
  const measure = () => store.measureHistory({ cancelled: false });
  for (const writes of [40, 3_000, 511, 1_024]) {
    for (let i = 0; i < writes; i++) {
      const key = `k${prng.below(20)}`;
      if (prng.below(5) === 0) store.deleteRange(deleteOf({ key }));
      else store.put(putOf(key, "x".repeat(prng.below(200))), false);
    }
    const { liveBytes, pastBytes, revisionThatFrees } = await measure();
    await store.compact(revisionThatFrees(pastBytes / 2)).done;
    const freedBytes = liveBytes + pastBytes - buffered.sizes.heldBytes;
    expect(freedBytes).toBeGreaterThanOrEqual(pastBytes / 2);
    expect(freedBytes).toBeLessThan(pastBytes / 2 + 2_000);
    const rest = await measure();
    expect(rest).toMatchObject({ liveBytes, pastBytes: pastBytes - freedBytes });
    await store.compact(rest.revisionThatFrees(rest.pastBytes)).done;
    expect(buffered.sizes.heldBytes).toBe(liveBytes);
  }
});
