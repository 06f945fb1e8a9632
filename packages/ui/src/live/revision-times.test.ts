import { expect, test } from "vitest";
import { RevisionTimes } from "./revision-times.ts";

test("each revision is asked for once, and only those on show are kept", async () => {
  const asked: (readonly number[])[] = [];
  const times = new RevisionTimes({
    isAvailable: async () => true,
    async times(revisions) {
      asked.push(revisions);
      // More lines arrive while the first call is in flight.
      if (asked.length === 1)
        for (const shown of [
          [3, 2],
          [4, 3, 2],
        ])
          void times.show(shown);
      return revisions.map((revision) => (revision === 2 ? undefined : 1_000 * revision));
    },
  });
  await times.show([2, 2, 1]);
  expect(asked).toEqual([
    [2, 1],
    [4, 3],
  ]);
  expect(Object.fromEntries(times.byRevision.value)).toEqual({ 2: undefined, 3: 3_000, 4: 4_000 });
});
