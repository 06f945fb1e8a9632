import { createPrng, utf8Text } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { openStore } from "../testing/open-store.ts";
import { deleteOf, putOf } from "../testing/requests.ts";

const seed = testSeed({ fixed: 84 });

test(`pages of a key's versions match a model, also during compactions (seed ${seed})`, async () => {
  const prng = createPrng(seed);
  const { store, close } = await openStore();
  onTestFinished(close);
  /** Newest first; no value is a deletion. */
  let model: { revision: number; value: string | undefined }[] = [];
  for (let round = 0; round < 600; round++) {
    const choice = prng.below(40);
    if (choice < 15) store.put(putOf(choice % 2 === 0 ? "j" : "k\0", "other"));
    else if (choice < 20 && model[0]?.value !== undefined) {
      model.unshift({ ...store.deleteRange(deleteOf({ key: "k" })), value: undefined });
    } else model.unshift({ ...store.put(putOf("k", `v${round}`)), value: `v${round}` });
    const at = store.currentRevision - prng.below(60);
    if (prng.below(30) === 0 && at > Math.max(0, store.compactRevision)) {
      store.compact(at);
      const seen = model.find(({ revision }) => revision <= at);
      const isKept = seen?.value !== undefined || seen?.revision === at;
      model = model.filter((one) => one.revision > at || (one === seen && isKept));
    }
    const before = prng.below(2) === 0 ? Infinity : store.currentRevision - prng.below(80);
    const query = { key: "k", before, versionsMax: 1 + prng.below(30), bytesMax: Infinity };
    const { versions, more } = await store.keyVersions(query, { cancelled: false });
    const older = model.filter(({ revision }) => revision < before);
    expect(versions.map((one) => [one.revision, one.deleted || utf8Text(one.value)])).toEqual(
      older.slice(0, query.versionsMax).map((one) => [one.revision, one.value ?? true]),
    );
    expect(more).toBe(older.length > query.versionsMax);
    if (prng.below(20) === 0) await store.compactionsDone();
  }
});

test("a page ends at its size, but has one version at least", async () => {
  const { store, close } = await openStore();
  onTestFinished(close);
  for (const value of ["first", "second"]) store.put(putOf("k", value));
  const query = { key: "k", before: Infinity, versionsMax: 10, bytesMax: 1 };
  expect(await store.keyVersions(query, { cancelled: false })).toMatchObject({
    versions: [{ revision: 3, version: 2, createRevision: 2, lease: 0n, deleted: false }],
    more: true,
  });
});
