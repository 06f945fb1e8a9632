import { expect, test, vi } from "vitest";
import { openStore } from "./testing/open-store.ts";
import { recordsOf } from "./testing/records-of.ts";
import { deleteOf, op, plain, putOf, rangeOf, txnOf } from "./testing/requests.ts";

/** What reads see of a history after a jump, with revisions counted from `base`. */
async function historyFrom(base: number) {
  const filled = await openStore();
  await filled.store.jumpTo(base).done;
  for (let i = 0; i < 40; i++) {
    const puts = [i % 7, 7 + (i % 5)].map((key) => op.put(putOf(`k${key}`, `${i}`)));
    filled.store.txn(txnOf([...puts, op.delete(deleteOf({ key: `k${(i + 3) % 7}` }))]));
  }
  await filled.store.compact(base + 10).done;
  await filled.close();
  const { store, buffered, close } = await openStore({ disk: filled.disk });
  const list = async (at: number) => {
    const { kvs } = await store.range(
      rangeOf({ key: "k", rangeEnd: "l" }, { revision: base + at }),
    );
    const decoded = recordsOf(kvs).map(plain);
    return decoded.map((kv) => ({ ...kv, create: kv.create - base, mod: kv.mod - base }));
  };
  const lists = [await list(10), await list(25), await list(40)];
  const reads = vi.spyOn(buffered, "engineRecord");
  await list(25);
  const uncached = reads.mock.calls.length;
  const { revisions } = await store.pastEvents(base + 11, 100);
  const events = revisions.map(({ main, events }) => [main - base, events.map(({ key }) => key)]);
  await close();
  return { lists, uncached, events };
}

test.each([2 ** 31 - 20, 2 ** 32 - 20, 2 ** 43 - 20, 1e14])(
  "a store at revision %i reads and caches like one at a small revision",
  async (base) => {
    const small = await historyFrom(100);
    expect(small).toMatchObject({ uncached: 0, events: { length: 30 } });
    expect(await historyFrom(base)).toEqual(small);
  },
);
