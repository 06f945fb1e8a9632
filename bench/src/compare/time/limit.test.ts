import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { limitingMember, limitOf } from "./limit.ts";
import type { TimeSpent } from "./time-spent.ts";

/** The `timeSpent` of live runs on a crowded machine. bench/README.md says how they were planted. */
const RECORDED: Record<string, TimeSpent> = JSON.parse(
  readFileSync(new URL("../../../testdata/planted-causes.json", import.meta.url), "utf8"),
);

const verdict = (time: TimeSpent): string => Object.values(limitOf(time)).join(": ");
const busy = (running: number, starved = 0) => ({ running, starved });
const took = (share: number, meanMs = 10) => ({ count: 100, share, meanMs });

const ETCD = {
  seconds: 3,
  cores: 0.2,
  walSyncs: took(0.1),
  commits: took(0.1),
  generator: busy(0.1),
};
const ENDPOINT = { ...ETCD, getShare: 0, throttledShare: 0, lagSeconds: 0.02, eventLoopDelayMs: 1 };
const MEMBER = { ...ENDPOINT, eventLoop: busy(0.2) };

describe("the limit of a run", () => {
  it.each([
    ["slow-commits", "engine: commits"],
    ["slow-gets", "engine: gets"],
    ["slow-disk", "wal"],
    ["busy-loop", "event-loop: starved"],
    ["starved-generator", "generator: starved"],
    ["low-rate", "none: kept up"],
  ])("is found in the recorded figures of %s", (name, expected) => {
    expect(verdict(RECORDED[name]!)).toBe(expected);
  });

  // biome-ignore format: a table reads best as rows.
  it.each<[string, TimeSpent, string]>([
    ["nothing is saturated", MEMBER, "none"],
    ["gets fill the event loop", { ...MEMBER, eventLoop: busy(1), getShare: 0.7 }, "engine: gets"],
    ["gets are timed while the loop has no core", { ...MEMBER, eventLoop: busy(0.18, 0.82), getShare: 1 }, "event-loop: starved"],
    ["the metrics were late, not the commits", { ...MEMBER, lagSeconds: 1 }, "none"],
    ["gets block a loop that often has no core", { ...MEMBER, eventLoop: busy(0.09, 0.55), getShare: 1 }, "engine: gets"],
    ["gets wait for the disk", { ...MEMBER, getQueueShare: 0.9 }, "engine: prefetches"],
    ["gets wait for the loop", { ...MEMBER, eventLoop: busy(1), getQueueShare: 0.9 }, "event-loop: busy"],
    ["the engine throttles", { ...MEMBER, throttledShare: 0.6, commits: took(1) }, "engine: commits"],
    ["watchers throttle", { ...MEMBER, throttledShare: 0.6 }, "none"],
    ["commits run back to back and keep up", { ...MEMBER, commits: took(1) }, "none"],
    ["syncs wait for a busy loop", { ...MEMBER, eventLoop: busy(0.9), walSyncs: took(1) }, "event-loop: busy"],
    ["syncs wait for a blocked loop", { ...MEMBER, eventLoopDelayMs: 9, walSyncs: took(1) }, "none"],
    ["a slow disk delays the last commit", { ...MEMBER, walSyncs: took(1), commits: took(1), lagSeconds: 1 }, "wal"],
    ["syncs fill a fixed rate's time", { ...MEMBER, walSyncs: took(1), pacedP50Us: 2e3 }, "none: kept up"],
    ["a fixed rate is met only between stalls", { ...ETCD, walSyncs: took(0.6), pacedP50Us: 9e3, pacedP99Us: 19e6 }, "none: stalls"],
    ["syncs fall behind a fixed rate", { ...MEMBER, walSyncs: took(1), pacedP50Us: 5e5 }, "wal"],
    ["commits fall behind a fixed rate", { ...MEMBER, commits: took(1), lagSeconds: 1, pacedP50Us: 2e3 }, "engine: commits"],
    ["the generator is the busier", { ...MEMBER, eventLoop: busy(0.85), generator: busy(1) }, "generator: busy"],
    ["the run is short", { ...MEMBER, seconds: 0.1, lagSeconds: 0.1 }, "none: too short"],
    ["an endpoint is busy and late", { ...ENDPOINT, cores: 1, eventLoopDelayMs: 9 }, "event-loop: late"],
    ["an endpoint is busy in some thread", { ...ENDPOINT, cores: 1.2, walSyncs: took(1) }, "none"],
    ["etcd waits for syncs", { ...ETCD, walSyncs: took(0.9) }, "wal"],
    ["etcd waits for commits", { ...ETCD, commits: took(0.9) }, "engine: commits"],
    ["etcd takes the generator's core", { ...ETCD, cores: 1.7, generator: busy(0.3, 0.6) }, "none"],
    ["a server has no metrics", { seconds: 3 }, "none"],
  ])("when %s", (_, time, expected) => {
    expect(verdict(time)).toBe(expected);
  });

  it("is that of the member of a cluster that has one", () => {
    const leader = { ...MEMBER, eventLoop: busy(0.95) };
    expect(limitingMember([MEMBER, leader])).toBe(leader);
    expect(limitingMember([MEMBER, ENDPOINT])).toBe(MEMBER);
  });
});
