import type { Bucket, Remnant } from "@kvorum/backends";
import { StoreDigest } from "@kvorum/backends/digest";
import { bigintToBytes, createPrng, type Prng, utf8 } from "@kvorum/base";
import { encodeKeyValue, encodeRevisionKey } from "@kvorum/mvcc";
import { expect, test } from "vitest";
import { completeStore } from "./complete-store.ts";
import { followChains } from "./lost-revisions.ts";
import { type Survey, surveyStore } from "./survey.ts";

/** Random workloads with compactions, of which stores at random moments lose random records. */

interface Written {
  readonly name: string;
  readonly main: number;
  readonly isTombstone: boolean;
  readonly key: Buffer;
  readonly value: Buffer;
}

const REVISIONS = 30;

function workloadOf(prng: Prng): Written[] {
  const live = new Map<string, { createRevision: number; version: number }>();
  const written: Written[] = [];
  for (let main = 2; main <= REVISIONS; main++) {
    const names = new Set(Array.from({ length: 1 + prng.below(2) }, () => `k${prng.below(8)}`));
    for (const [sub, name] of [...names].entries()) {
      const isTombstone = live.has(name) && prng.below(4) === 0;
      const { createRevision = main, version = 0 } = live.get(name) ?? {};
      if (isTombstone) live.delete(name);
      else live.set(name, { createRevision, version: version + 1 });
      const fields = isTombstone
        ? { createRevision: 0, version: 0, modRevision: 0, value: utf8("") }
        : { ...live.get(name)!, modRevision: main, value: utf8("value") };
      const value = encodeKeyValue({ ...fields, key: utf8(name), lease: 0n });
      written.push({
        name,
        main,
        isTombstone,
        key: encodeRevisionKey(main, sub, isTombstone),
        value,
      });
    }
  }
  return written;
}

/** What a store has at a revision, after a compaction. */
function storedAt(workload: Written[], { revision, compacted }: Record<string, number>): Written[] {
  return workload.filter((each) => {
    if (each.main >= compacted!) return each.main <= revision!;
    const isNewest =
      each === workload.findLast((it) => it.name === each.name && it.main <= compacted!);
    return isNewest && !each.isTombstone;
  });
}

function surveyOf(
  records: Written[],
  at: Record<string, number>,
  read: Remnant[],
): Promise<Survey> {
  const digest = new StoreDigest();
  for (const { key, value } of records) digest.add("key", key, value);
  const compaction = {
    key: utf8("finishedCompactRev"),
    value: encodeRevisionKey(at.compacted!, 0),
  };
  digest.add("meta", compaction.key, compaction.value);
  const index = {
    key: utf8("consistent_index"),
    value: digest.encode(bigintToBytes(BigInt(at.revision!))),
  };
  const meta = [index, compaction].map((each): Remnant => ({ kind: "record", ...each }));
  const buckets: Partial<Record<Bucket, Remnant[]>> = { key: read, meta };
  return surveyStore("a store", (bucket) => buckets[bucket] ?? []);
}

/** @param count how many records vanish, become a gap, or have a wrong checksum, name or key */
function damaged(records: Written[], count: number, prng: Prng): Remnant[] {
  const lost = new Set(Array.from({ length: count }, () => records[prng.below(records.length)]));
  return records.flatMap((each): Remnant[] => {
    if (!lost.has(each)) return [{ ...each, kind: "record" }];
    const other = encodeRevisionKey(2 + prng.below(REVISIONS), 0);
    const ways: Remnant[][] = [
      [],
      [{ kind: "gap" }],
      [{ ...each, kind: "damaged" }],
      [{ ...each, kind: "damaged", value: records[prng.below(records.length)]!.value }],
      [{ ...each, kind: "damaged", key: other }],
    ];
    return ways[prng.below(ways.length)]!;
  });
}

async function randomStore(workload: Written[], prng: Prng, lossesMin: number) {
  const revision = 10 + prng.below(REVISIONS - 9);
  const at = { revision, compacted: prng.below(2) * prng.below(revision + 1) };
  const records = storedAt(workload, at);
  const read = damaged(records, lossesMin + prng.below(3), prng);
  return { records, survey: await surveyOf(records, at, read) };
}

test("a salvage adds no wrong record, and lists each key's newest revision if it is lost", async () => {
  const seen = { whole: 0, explained: 0, unknown: 0 };
  for (let seed = 1; seed <= 1_500; seed++) {
    const prng = createPrng(seed);
    const workload = workloadOf(prng);
    const { records, survey } = await randomStore(workload, prng, 1);
    const others: Survey[] = [];
    for (let i = prng.below(3); i > 0; i--)
      others.push((await randomStore(workload, prng, 0)).survey);
    const store = await completeStore(survey, others);
    const found: string[] = [];
    for await (const each of store.revisions()) {
      if (each.kind === "record") found.push(Buffer.from(each.key).toString("hex"));
    }
    const had = records.map(({ key }) => key.toString("hex"));
    expect(found, `seed ${seed}`).toEqual(had.filter((key) => found.includes(key)));
    expect(store.incomplete, `seed ${seed}`).toEqual(found.length < had.length ? ["key"] : []);
    const { unknown } = await followChains(store);
    const lost = records.filter((_, i) => !found.includes(had[i]!));
    for (const { name, main } of lost) {
      const isNewest = records.findLast((each) => each.name === name)!.main === main;
      const isListed = unknown.some(({ first, last = main }) => first <= main && main <= last);
      expect(!isNewest || isListed, `seed ${seed}, revision ${main}`).toBe(true);
    }
    seen[lost.length === 0 ? "whole" : unknown.length === 0 ? "explained" : "unknown"]++;
  }
  expect(Math.min(...Object.values(seen))).toBeGreaterThan(50);
});
