import { expect, test } from "vitest";
import { createPrng } from "../prng.ts";
import { testSeed } from "../testing/index.ts";
import type { StoredKey } from "./read-keys.ts";
import { Revert, type RevertStore } from "./revert.ts";

/** Every revision as a map of its own. Like a server with small limits, it refuses large requests. */
class FakeStore implements RevertStore {
  readonly states = [new Map<string, StoredKey>(), new Map<string, StoredKey>()];
  readonly leases = new Set([0n, 1n]);
  /** Called before and after each transaction. */
  onWrite = () => {};

  get revision(): number {
    return this.states.length - 1;
  }

  change(changes: [key: string, value?: number | undefined, lease?: bigint | undefined][]): void {
    const state = new Map(this.states.at(-1));
    const modRevision = this.states.push(state) - 1;
    for (const [key, value, lease = 0n] of changes) {
      if (value === undefined) state.delete(key);
      else state.set(key, { key, value: Uint8Array.of(value), lease, modRevision });
    }
  }

  values(revision = this.revision): Record<string, number> {
    return Object.fromEntries([...this.states[revision]!].map(([key, of]) => [key, of.value[0]!]));
  }

  read: RevertStore["read"] = async ({ start, end, revision, limit }) => {
    if (limit > 20) return "too-large";
    const keys = [...this.states[revision]!.values()]
      .filter(({ key }) => key >= start && key < end)
      .sort((left, right) => (left.key < right.key ? -1 : 1));
    return { keys: keys.slice(0, limit), more: keys.length > limit };
  };

  write: RevertStore["write"] = async (writes) => {
    this.onWrite();
    if (writes.length > 5) return { kind: "too-large" };
    const present = writes.map(({ key }) => this.states.at(-1)!.get(key));
    if (writes.some((write, i) => write.modRevision !== (present[i]?.modRevision ?? 0))) {
      return { kind: "changed", present };
    }
    if (writes.some(({ old }) => old && !this.leases.has(old.lease)))
      return { kind: "lease-not-found" };
    this.change(writes.map(({ key, old }) => [key, old?.value[0], old?.lease]));
    this.onWrite();
    return { kind: "written", revision: this.revision };
  };

  acceptsOps = async (_: string, count: number) => count <= 8;
  hasLease = async (id: bigint) => this.leases.has(id);
}

const SPAN = { start: "k", end: "l" };

test("plans each kind of change, and skips keys whose lease is gone, also at the last moment", async () => {
  const store = new FakeStore();
  store.change([
    ["k1", 1],
    ["k2", 1],
    ["k3", 1],
    ["k4", 1, 1n],
    ["k5", 1, 2n],
    ["l", 1],
  ]);
  store.change([["k0", 2], ["k1"], ["k2", 2], ["k3", 1], ["k4"], ["k5"], ["l"]]);
  const revert = new Revert(store, { ...SPAN, toRevision: 2, plannedAt: 3 });
  const lines: string[] = [];
  const note = (key: string, what: string) => lines.push(`${key} ${what}`);
  expect(await revert.plan(note)).toEqual({
    create: 2,
    update: 1,
    delete: 1,
    skip: 1,
    transactions: 1,
  });
  store.leases.delete(1n);
  expect(await revert.apply(note)).toBe(true);
  expect(lines).toEqual([
    "k0 delete",
    "k1 create",
    "k2 update",
    "k4 create",
    "k5 skip",
    "k5 lease-gone",
    "k4 lease-gone",
  ]);
  expect([store.revision, store.values()]).toEqual([4, { k1: 1, k2: 1, k3: 1 }]);
});

const seed = testSeed({ fixed: 84 });

test(`resumed after any failure, it reverts all but concurrent changes (seed ${seed})`, async () => {
  const prng = createPrng(seed);
  for (let round = 0; round < 30; round++) {
    const store = new FakeStore();
    const anyKey = () => `k${prng.below(80)}`;
    for (let i = 0; i < 2; i++) {
      store.change(Array.from({ length: 90 }, () => [anyKey(), prng.below(4) || undefined]));
    }
    const expected = store.values(2);
    const concurrent = new Set<string>();
    store.onWrite = () => {
      if (prng.below(12) === 0) throw new Error("lost");
      if (prng.below(6) > 0) return;
      const key = anyKey();
      store.change([[key, 9]]);
      concurrent.add(key);
      expected[key] = 9;
    };
    const signal = { aborted: false };
    for (let position = 0, isDone = false; !isDone;) {
      const revert = new Revert(store, { ...SPAN, toRevision: 2, plannedAt: 3, position });
      await revert.plan(() => {});
      signal.aborted = prng.below(5) === 0;
      isDone = await revert
        .apply((key) => expect(concurrent).toContain(key), signal)
        .catch((error: Error) => {
          expect(error.message).toBe("lost");
          return false;
        });
      position = revert.progress.position;
    }
    expect(store.values()).toEqual(expected);
  }
});

test("a resumed revert doesn't bring back a key that was deleted again meanwhile", async () => {
  const store = new FakeStore();
  const keys = Array.from({ length: 10 }, (_, i) => `k${i}`);
  store.change(keys.map((key) => [key, 1]));
  store.change(keys.map((key) => [key]));
  const options = { ...SPAN, toRevision: 2, plannedAt: 3 };
  const first = new Revert(store, options);
  expect(await first.plan(() => {})).toMatchObject({ create: 10, transactions: 2 });
  const signal = { aborted: false };
  store.onWrite = () => Object.assign(signal, { aborted: true });
  expect(await first.apply(() => {}, signal)).toBe(false);
  store.change([["k0"]]);
  const second = new Revert(store, { ...options, position: first.progress.position });
  await second.plan(() => {});
  await second.apply(() => {});
  expect(Object.keys(store.values())).toEqual(keys.slice(1));
});
