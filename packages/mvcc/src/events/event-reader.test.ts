import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { limits } from "../limits.ts";
import { type OpenedStore, openStore } from "../testing/open-store.ts";
import { deleteOf, op, plain, putOf, txnOf } from "../testing/requests.ts";
import type { RevisionEvents } from "../types.ts";

let opened: OpenedStore;
beforeEach(async () => {
  opened = await openStore();
});
afterEach(() => opened.close());

function write(): void {
  const { store } = opened;
  store.put(putOf("a", "1")); // 2
  store.txn(txnOf([op.put(putOf("a", "2")), op.put(putOf("b", "1"))])); // 3
  store.deleteRange(deleteOf({ key: "a" })); // 4
  store.put(putOf("c", "1")); // 5
}

const names = (revisions: readonly RevisionEvents[]): string[] =>
  revisions.flatMap(({ main, events }) =>
    events.map(({ type, key, revision, kv, isCreate }) => {
      const mark = isCreate ? " new" : "";
      expect([revision.main, plain(kv).mod, plain(kv).key]).toEqual([main, main, key]);
      return `${revision.main}.${revision.sub} ${type} ${key}${mark}`;
    }),
  );
const ALL = ["2.0 put a new", "3.0 put a", "3.1 put b new", "4.0 delete a", "5.0 put c new"];

/** The layers that hold past events: everything is in memory, or everything is in the engine. */
const layers = {
  memory: async (): Promise<void> => write(),
  "value cache": async (): Promise<void> => {
    write();
    await opened.buffered.flush();
  },
  engine: async (): Promise<void> => {
    write();
    await opened.close();
    opened = await openStore({ disk: opened.disk });
  },
};

describe.each(Object.keys(layers) as (keyof typeof layers)[])("from %s", (layer) => {
  beforeEach(() => layers[layer]());

  test("is whole and in order", async () => {
    const { revisions, next } = await opened.store.pastEvents(2, 100);
    expect([names(revisions), next]).toEqual([ALL, 6]);
  });

  test("is bounded in revisions and never splits one", async () => {
    const first = await opened.store.pastEvents(2, 2);
    expect([names(first.revisions), first.next]).toEqual([ALL.slice(0, 3), 4]);
    const second = await opened.store.pastEvents(first.next, 2);
    expect([names(second.revisions), second.next]).toEqual([ALL.slice(3), 6]);
    expect(await opened.store.pastEvents(6, 2)).toEqual({ revisions: [], next: 6 });
    expect(await opened.store.pastEvents(9, 2)).toEqual({ revisions: [], next: 9 });
  });

  test("goes on with what is written since", async () => {
    opened.store.put(putOf("d", "1"));
    const seen: string[] = [];
    for (let from = 3; from <= opened.store.currentRevision;) {
      const { revisions, next } = await opened.store.pastEvents(from, 100);
      seen.push(...names(revisions));
      from = next;
    }
    expect(seen).toEqual([...ALL.slice(1), "6.0 put d new"]);
  });
});

test.each(["memory", "engine"])(
  "large values from %s come some megabytes at a time",
  async (layer) => {
    for (let i = 0; i < 20; i++) opened.store.put(putOf("a", "v".repeat(2 ** 20)));
    if (layer === "engine") {
      await opened.close();
      opened = await openStore({ disk: opened.disk });
    }
    const counts: number[] = [];
    for (let from = 2; from <= opened.store.currentRevision;) {
      const { revisions, next } = await opened.store.pastEvents(from, 1_000);
      expect(revisions[0]!.main).toBe(from);
      counts.push(revisions.length);
      from = next;
    }
    expect(counts).toEqual(Array(10).fill(2));
  },
);

test.each(["memory", "engine"])("a read from %s counts what tiny events take", async (layer) => {
  const eventsMax = limits.eventReadBytesMax / limits.eventOverheadBytes;
  for (let round = 0; round < eventsMax / 1_000 + 1; round++) {
    const puts = Array.from({ length: 1_000 }, (_, i) => op.put(putOf(`${i}`, "")));
    opened.store.txn(txnOf(puts));
  }
  if (layer === "engine") {
    await opened.close();
    opened = await openStore({ disk: opened.disk });
  }
  const { revisions } = await opened.store.pastEvents(2, 100);
  expect(revisions.length * 1_000).toBeLessThanOrEqual(eventsMax + 1_000);
  expect(revisions.length).toBeLessThan(opened.store.currentRevision - 1);
});
