import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { entriesOf } from "../testing/filled-index.ts";
import { ModelKey } from "../testing/model-key.ts";
import { DELETED, emptyRevision, type FoundRevision } from "./found-revision.ts";
import { keyAfter, type LiveEntry, TreeIndex } from "./tree-index.ts";

const shown = ({ main, sub, created }: FoundRevision) => `${main} ${sub} ${created === DELETED}`;

function expectSame(index: TreeIndex, [key, model]: [string, ModelKey], at: number): void {
  const found = emptyRevision();
  expect(index.find(key, at, found) ? found : undefined).toEqual(model.find(at));
  const range = { start: key, end: keyAfter(key) };
  const kept: FoundRevision[] = [];
  index.visitKept(range, { at, keysMax: 9 }, (revision) => kept.push(revision));
  expect(kept[0]).toEqual(model.keep(at));
  expect(index.count(range, at, 9).count).toBe(Number(model.find(at) !== undefined));
  const [changes, to] = [[] as string[], at + 50_000];
  const add = (_: string, ...change: unknown[]) => changes.push(change.join(" "));
  index.visitChanges(range, { from: at, to, isDone: false, add });
  expect(changes).toEqual(model.revisions.filter(({ main }) => main >= at && main < to).map(shown));
}

test.each([1, 2 ** 31 - 1e6, 2 ** 32 - 1e6, 2 ** 52])(
  "long revision lists from revision %d",
  (first) => {
    const seed = testSeed();
    const prng = createPrng(seed);
    const index = new TreeIndex();
    const models = [..."abcdefghijklmnop"].map((key): [string, ModelKey] => [key, new ModelKey()]);
    const known = new Map<string, LiveEntry | undefined>();
    let [mains, sub] = [[first], 0];
    const change = (): void => {
      // Some keys have thousands of revisions, some one or none.
      const [key, model] = models[Math.clz32(1 + prng.below(2 ** 16 - 1)) - 16]!;
      if (sub === 0 || prng.below(5) > 0) {
        mains.push(mains.at(-1)! + (prng.below(3_000) === 0 ? 2 ** 33 : 2 ** prng.below(16)));
        sub = prng.below(9) === 0 ? 2 ** prng.below(31) : 0;
      }
      const [main, entry] = [mains.at(-1)!, known.get(key)];
      if (model.isLive && prng.below(key === "a" ? 300 : 4) === 0) {
        index.tombstone(key, main, sub);
        known.delete(key);
        model.tombstone(main, sub++);
        return;
      }
      if (entry === undefined) known.set(key, index.put(key, main, sub, 0n).entry);
      else index.putLive(entry, main, sub, 0n);
      model.put(main, sub++);
    };
    for (let round = 0; round < 60; round++) {
      for (let i = 2 ** prng.below(12); i > 0; i--) change();
      sub = 0;
      mains = mains.slice(prng.below(6) === 0 ? -1 : prng.below(mains.length) >> prng.below(6));
      const [at, dead] = [mains[0]!, [] as string[]];
      const add = (...revision: unknown[]) => dead.push(revision.join(" "));
      for (const _ of index.compact({ at, unitsMax: 2, dead: { count: 0, add } })) change();
      expect(dead.sort()).toEqual(
        models.flatMap(([, model]) => model.compact(at).map(shown)).sort(),
      );
      const left = models.filter(([, { revisions }]) => revisions.length > 0);
      expect(entriesOf(index)).toEqual(
        left.map(([key, { revisions }]) => [key, { revisions, lease: 0n }]),
      );
      for (const one of [...models, ...models]) {
        expectSame(index, one, Math.max(at, mains[prng.below(mains.length)]! - prng.below(2)));
      }
    }
  },
);
