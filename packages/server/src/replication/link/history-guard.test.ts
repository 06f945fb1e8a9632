import { historypb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { FUZZ_TIMEOUT_MS, fuzz } from "@kvorum/base/testing";
import { describe, expect, test } from "vitest";
import { AppliedHistory } from "../../data-dir/history/applied-history.ts";
import { HistoryBuilder, type Origin } from "../../data-dir/history/history.ts";
import type { EpochStore } from "../../data-dir/history/older-epochs.ts";
import { logOf } from "../../data-dir/history/test-support.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { HistoryGuard, type HistoryGuardOptions } from "./history-guard.ts";

const OURS = { 1: [0], 2: [0, 1, 2] };
const OTHER = { 1: [0], 2: [0, 7, 8] };
const THIRD = { 1: [0], 2: [0, 9] };
const BLANK = { 1: [0] };

interface Setting {
  /** The members that it has seen publish. */
  readonly published?: readonly bigint[];
  /** The terms before this index are unknown, as after an upgrade or an adoption. */
  readonly knownFrom?: number;
  readonly origin?: Origin;
  readonly leader?: bigint;
  /** The store has only so many of the WAL's entries yet. */
  readonly appliedCount?: number;
  /** Unlike a store of 0.5.0, it has kept the epochs that its history has dropped. */
  readonly hasOlderEpochs?: boolean;
}

/** A long log's record takes long to make, and several members have the same. */
const records = new Map<string, Uint8Array | undefined>();

/** What a store keeps of the epochs that its history has dropped. */
function olderEpochsOf(terms: Record<number, number[]>): Uint8Array | undefined {
  return records.getOrInsertComputed(JSON.stringify(terms), () => {
    let record: Uint8Array | undefined;
    const store: EpochStore = {
      get: () => record,
      put(_bucket, _key, value) {
        record = value;
      },
    };
    const witness = new AppliedHistory(new SimulatedClock(), new HistoryBuilder().build());
    for (const entry of logOf(terms)) witness.applying(entry, 1, store);
    return record;
  });
}

/** One of three voters. */
function memberOf(id: bigint, terms: Record<number, number[]>, setting: Setting = {}) {
  const { published = [], knownFrom = 1, leader = 0n } = setting;
  const builder = new HistoryBuilder();
  for (const entry of logOf(terms).slice(knownFrom - 1)) builder.append(entry);
  builder.origin = setting.origin ?? builder.origin;
  const clock = new SimulatedClock();
  const voters = [1n, 2n, 3n].map((each) => ({
    id: each,
    clientUrls: published.includes(each) ? ["http://127.0.0.1:1"] : [],
  }));
  const faults: string[] = [];
  const lines: string[] = [];
  const reads: { ready(): void; failed(): void }[] = [];
  const stored = new HistoryBuilder(builder.build());
  stored.cutTo(setting.appliedCount ?? builder.index);
  const record = setting.hasOlderEpochs ? olderEpochsOf(terms) : undefined;
  const applied = new AppliedHistory(clock, stored.build());
  const guard = new HistoryGuard({
    id,
    applied,
    get: () => record,
    logged: builder.build(),
    publishedInLog: new Set(),
    member: {
      clock,
      logger: recordingLogger((_, message) => lines.push(message)),
      onFault: (error: Error) => faults.push(error.message),
    },
    cluster: {
      members: () => voters,
      voters: () => voters,
      member: (wanted: bigint) => voters.find((each) => each.id === wanted),
    },
    consensus: () => ({ node: { leader }, reads: { wait: (read: never) => reads.push(read) } }),
    divergence: { heard() {} },
  } as unknown as HistoryGuardOptions);
  return { id, guard, applied, clock, faults, lines, reads };
}

type Member = ReturnType<typeof memberOf>;

/** @returns whether both sides go on */
function probe(from: Member, to: Member): boolean {
  const { announcement, isRefused } = to.guard.respond(from.id, from.guard.announce(to.id));
  return from.guard.heard(to.id, announcement) && !isRefused;
}

test("a member ends only once a quorum that agrees contradicts it", () => {
  const odd = memberOf(1n, OURS);
  expect(probe(odd, memberOf(2n, OTHER))).toBe(false);
  expect(probe(odd, memberOf(3n, THIRD))).toBe(false);
  expect(odd.guard.refusedCount).toBe(2);
  expect(odd.faults).toEqual([]);
  for (const id of [3n, 2n]) probe(odd, memberOf(id, OTHER));
  expect(odd.faults).toEqual([
    expect.stringMatching(/members 2, 3, which are a quorum: they differ since entry 3.*remove 1/),
  ]);
});

test("members of other histories that come one after the other form no quorum", () => {
  const member = memberOf(1n, OURS);
  for (const id of [2n, 2n, 3n, 3n]) probe(member, memberOf(id, OTHER));
  expect(member.faults).toEqual([]);
});

test("a member that has gone silent no longer counts, and stays refused", () => {
  const member = memberOf(1n, OURS);
  probe(member, memberOf(2n, OTHER));
  member.guard.missed(2n);
  probe(member, memberOf(3n, OTHER));
  expect(member.faults).toEqual([]);
  expect(member.guard.refuses(2n)).toBe(true);
  expect(probe(member, memberOf(2n, OURS))).toBe(true);
  expect(member.guard.refuses(2n)).toBe(false);
});

test("a request from another history does not count against the member whose id it has", () => {
  const member = memberOf(1n, OURS);
  for (const id of [2n, 3n]) expect(probe(memberOf(id, OTHER), member)).toBe(false);
  expect([member.guard.refuses(2n), member.faults]).toEqual([false, []]);
});

test("etcd and Kvorum 0.3.0, which announce nothing, are admitted", () => {
  const { guard } = memberOf(1n, OURS);
  expect([guard.respond(2n, "").isRefused, guard.heard(2n, "")]).toEqual([false, true]);
});

test("a member without entries is admitted, unless it has run before", () => {
  const blank = memberOf(1n, BLANK);
  expect(probe(blank, memberOf(2n, OURS))).toBe(true);
  for (const id of [2n, 3n, 2n]) {
    expect(probe(blank, memberOf(id, OURS, { published: [1n] }))).toBe(false);
  }
  expect(blank.faults).toEqual([expect.stringContaining("It has forgotten its votes")]);
});

test("a new member's request that its publication has overtaken is no error", () => {
  const member = memberOf(2n, OURS, { published: [1n] });
  const request = memberOf(1n, BLANK).guard.announce(2n);
  expect(member.guard.respond(1n, request).isRefused).toBe(true);
  expect(member.lines).toEqual(["checking the history of a member"]);
  member.clock.advance(6_000);
  member.guard.respond(1n, request);
  expect(member.lines.at(-1)).toBe("refusing a member of another history");
});

test("no member ends while it replays its WAL, which may remove the voters", () => {
  const member = memberOf(1n, OURS, { appliedCount: 3 });
  for (const id of [2n, 3n, 2n]) expect(probe(member, memberOf(id, OTHER))).toBe(false);
  expect(member.faults).toEqual([]);
  member.applied.applying(logOf(OURS)[3]!, 1);
  probe(member, memberOf(3n, OTHER));
  expect(member.faults).toHaveLength(1);
});

/** It has forgotten term 3, in which the others went on after their rollback. */
const ELECTED_OFTEN = {
  ...OURS,
  ...Object.fromEntries(Array.from({ length: 40 }, (_, i) => [3 + i, [0, 100 + i]])),
};
const ROLLED_BACK = { ...OURS, 3: [0, 9] };

describe.each([
  ["has seen many elections with 0.5.0", {}, {}],
  ["was upgraded later", { knownFrom: 80 }, { knownFrom: 4 }],
])("a member that shares no term, since it %s,", (_, its, ours) => {
  test("is refused if it is ahead of the commit index", () => {
    const [old, member] = [memberOf(1n, ELECTED_OFTEN, its), memberOf(2n, ROLLED_BACK, ours)];
    expect(probe(old, member)).toBe(false);
    member.reads[0]!.ready();
    expect(probe(old, member)).toBe(false);
    expect(old.lines).toEqual(["refusing a member of another history"]);
  });

  test("is admitted at once if it has a leader, and trusted until it goes silent", () => {
    const member = memberOf(2n, ROLLED_BACK, ours);
    expect(probe(member, memberOf(1n, ELECTED_OFTEN, { ...its, leader: 3n }))).toBe(true);
    expect(probe(member, memberOf(1n, ELECTED_OFTEN, its))).toBe(true);
    member.guard.missed(1n);
    expect(probe(member, memberOf(1n, ELECTED_OFTEN, its))).toBe(false);
  });
});

describe.each([34, 500])("after %i elections", (count) => {
  /** Terms 4, 6, 8 and so on, of which every third has no proposal. */
  const elected = (terms: number) => ({
    ...OURS,
    ...Object.fromEntries(
      Array.from({ length: terms }, (_, i) => [4 + 2 * i, i % 3 === 2 ? [0] : [0, 100 + i]]),
    ),
  });
  const long = (id: bigint) => memberOf(id, elected(count), { hasOlderEpochs: true });
  const points = [1, 2, 3, count >> 1, count - 33, count - 31];

  test.each(points)("a member that was away since election %i is admitted at once", (since) => {
    const away = memberOf(2n, elected(since));
    expect(probe(away, long(1n))).toBe(true);
    expect(away.reads).toEqual([]);
  });

  test.each(points)("one that has gone another way since election %i is refused", (since) => {
    for (const term of [3 + 2 * since, 4 + 2 * since, 9 + 2 * since]) {
      const forked = memberOf(2n, { ...elected(since), [term]: [0, 9] }, { hasOlderEpochs: true });
      const member = long(1n);
      expect([probe(member, forked), member.guard.refuses(2n)]).toEqual([false, true]);
      for (const other of [member, long(3n), member]) expect(probe(forked, other)).toBe(false);
      expect(forked.faults).toEqual([expect.stringContaining("they differ since entry")]);
    }
  });
});

const RESTORED = { origin: { revision: 5, hash: 1n }, published: [1n, 2n, 3n] };
const upgraded = (id: bigint, leader = 0n) =>
  memberOf(id, { 1: [0], 2: [0, 0, 0, 0, 0, 0], 7: [0, 0, 5] }, { knownFrom: 9, leader });

test("a member of unknown origin is refused if it is ahead of the commit index", () => {
  const [survivor, restored] = [upgraded(1n), [2n, 3n].map((id) => memberOf(id, OURS, RESTORED))];
  for (const member of restored) {
    expect(probe(survivor, member)).toBe(false);
    expect(survivor.faults).toEqual([]);
    member.reads[0]!.ready();
    expect(probe(survivor, member)).toBe(false);
  }
  probe(survivor, restored[0]!);
  expect(survivor.faults).toEqual([expect.stringContaining("this member has applied entry 10")]);
});

test("a member of unknown origin is admitted if no ReadIndex is possible without it", () => {
  const member = memberOf(2n, OURS, RESTORED);
  expect(probe(upgraded(1n), member)).toBe(false);
  member.reads[0]!.failed();
  expect(probe(upgraded(1n), member)).toBe(true);
});

test("but not if it is a founder that never ran here, and has no leader", () => {
  const member = memberOf(2n, OURS, { ...RESTORED, published: [2n, 3n] });
  probe(upgraded(1n), member);
  member.reads[0]!.failed();
  expect(probe(upgraded(1n), member)).toBe(false);
  member.reads[1]!.failed();
  expect(probe(upgraded(1n, 3n), member)).toBe(true);
});

test(
  "no announcement makes the guard throw",
  async () => {
    const valid = Buffer.from(memberOf(2n, OURS).guard.announce(1n), "base64");
    const outcomes = await fuzz({
      name: "history announcement",
      inputs: 2_000,
      run(mutator, count) {
        const { guard, lines } = memberOf(1n, OURS);
        const { history, ...rest } = historypb.Announcement.decode(valid);
        const epoch = mutator.pick(history!.epochs);
        const field = mutator.pick(["term", "first", "last", "proposalIndex", "beganMs"] as const);
        epoch[field] = Number(mutator.integer(BigInt(epoch[field])) % 2n ** 53n);
        const changed = historypb.Announcement.encode({ ...rest, history }).finish();
        const bytes = mutator.oneIn(2) ? mutator.protobuf(valid) : Buffer.from(changed);
        guard.respond(2n, bytes.toString("base64"));
        count(guard.heard(2n, bytes.toString("base64")) ? (lines[0] ?? "admitted") : "refused");
      },
    });
    for (const outcome of ["admitted", "refused", "failed to read"]) {
      expect(outcomes).toContain(outcome);
    }
  },
  FUZZ_TIMEOUT_MS,
);
