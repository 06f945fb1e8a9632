import { createPrng, type Prng } from "@kvorum/base";
import type { Entry } from "@kvorum/raft";
import { expect, test } from "vitest";
import { compareHistories } from "./compare-histories.ts";
import { decodeHistory, encodeHistory, type History, HistoryBuilder } from "./history.ts";
import { entryOf, logOf } from "./test-support.ts";

function historyOf(log: readonly Entry[], committed = log.length): History {
  const builder = new HistoryBuilder();
  for (const entry of log) builder.append(entry);
  return builder.build(committed);
}

const compare = (left: History, right: History) =>
  compareHistories({ name: "A", history: left }, { name: "B", history: right });

test("says what differs, and since which entry", () => {
  const ours = historyOf(logOf({ 1: [0], 2: [0, 1, 2], 3: [0, 3] }));
  expect(compare(ours, historyOf(logOf({ 1: [0], 2: [0, 1, 2], 3: [0, 4] })))).toEqual({
    kind: "other",
    difference:
      "they differ since entry 6: A has term 3 from entry 5 to 6 with proposal 3, and B has term 3 from entry 5 to 6 with proposal 4",
  });
  expect(compare(ours, { ...ours, origin: { revision: 7, hash: 0xabn } })).toEqual({
    kind: "other",
    difference:
      "they began with different data: A at revision 1 with hash 0, and B at revision 7 with hash ab",
  });
});

test("keeps the first proposal and the newest terms of a long history", () => {
  const terms = Array.from({ length: 500 }, (_, i) => [i + 1, [0, i + 1]]);
  const log = logOf(Object.fromEntries(terms));
  const long = historyOf(log);
  expect(encodeHistory(long).length).toBeLessThan(1_000);
  expect(compare(long, historyOf(log.slice(0, 4))).kind).toBe("same");
  expect(compare(long, historyOf(log.slice(0, 400))).kind).toBe("unknown");
  expect(compare(long, historyOf(log.slice(0, 990))).kind).toBe("same");
  expect(compare(long, historyOf(logOf({ 1: [0, 1], 2: [0, 9] }))).kind).toBe("other");
});

/** Makes logs as Raft, restores and copies do, and what members can know of them. */
class Model {
  readonly #prng: Prng;
  #ids = 0;

  constructor(seed: number) {
    this.#prng = createPrng(seed);
  }

  /** Adds terms. They are even, which leaves the odd ones to leaders that commit nothing. */
  extend(start: readonly Entry[], terms: number): Entry[] {
    const log = [...start];
    for (let i = 0; i < terms; i++) {
      const term = (log.at(-1)!.term & ~1) + 2 * (1 + this.#prng.below(2));
      for (let left = this.#prng.below(4), id = 0; left >= 0; left--, id = ++this.#ids) {
        log.push(entryOf({ index: log.length + 1, term, id }));
      }
    }
    return log;
  }

  /** A member may skip entries by snapshots of etcd, and have tails that are later replaced. */
  observe(log: readonly Entry[], hasGaps: boolean): History {
    const prng = this.#prng;
    const last = 1 + prng.below(log.length);
    const builder = new HistoryBuilder();
    for (const entry of log.slice(0, last)) {
      if (hasGaps && prng.below(6) === 0) continue;
      if (builder.index < entry.index - 1) builder.moveTo(log[entry.index - 2]!);
      builder.append(entry);
      const next = log[entry.index];
      if (next === undefined || next.term === entry.term || prng.below(3) > 0) continue;
      // The old leader has gone on alone, or another has won a term and committed nothing.
      const isOld = entry.term > 1 && prng.below(2) === 0;
      const { index } = next;
      if (isOld) builder.append(entryOf({ index, term: entry.term, id: -index >>> 0 }));
      else if (next.term - 1 > entry.term) builder.append(entryOf({ index, term: next.term - 1 }));
      if (entry.index < last) builder.cutTo(entry.index);
    }
    const committed = Math.max(1, last - prng.below(3));
    return decodeHistory(encodeHistory(builder.build(committed)));
  }

  below(bound: number): number {
    return this.#prng.below(bound);
  }
}

const SEEDS = Number(process.env.KVORUM_SEEDS ?? 4_000);

test("tells clusters apart without error, and finds each fork that has a proposal", () => {
  const seen = { same: 0, other: 0, unknown: 0 };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const model = new Model(seed);
    const hasGaps = seed % 2 === 0;
    const log = model.extend(logOf({ 1: [0] }), model.below(hasGaps ? 45 : 8));
    const ours = model.observe(log, hasGaps);
    const peer = compare(ours, model.observe(log, hasGaps));
    expect(peer.kind, `seed ${seed}`).toMatch(hasGaps ? /same|unknown/ : "same");

    const fork = model.extend(log.slice(0, 1 + model.below(log.length)), 1 + model.below(5));
    const theirs = model.observe(fork, hasGaps);
    const { kind } = compare(ours, theirs);
    expect(compare(theirs, ours).kind, `seed ${seed}`).toBe(kind);
    seen[kind]++;
    const shared = log.slice(0, Math.min(ours.index, theirs.index));
    const differs = shared.some(
      ({ term, data }, i) => term !== fork[i]!.term || Buffer.compare(data, fork[i]!.data) !== 0,
    );
    if (differs) expect(kind, `seed ${seed}`).toMatch(hasGaps ? /other|unknown/ : "other");
  }
  for (const count of Object.values(seen)) expect(count).toBeGreaterThan(SEEDS / 50);
});
