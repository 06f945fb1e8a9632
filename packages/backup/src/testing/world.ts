import { setImmediate } from "node:timers/promises";
import { createPrng, type Prng } from "@kvorum/base";
import { expect } from "vitest";
import { importKey } from "../format/key.ts";
import { parseName, timelineOf } from "../format/names.ts";
import { TestCluster, TestMachine, type TestMember, TestSite, ToyStore } from "./cluster.ts";
import { FaultyTarget } from "./faulty-target.ts";
import { type Holdings, holdingsOf } from "./oracle.ts";

export const RETENTION_SECONDS = 24;
/** Within this time a leader audits its window, also if it must first wait out a failure. */
export const NOTICE_SECONDS = RETENTION_SECONDS / 4 + 13;

/** A time in which the leader's clock was wrong, with the entries around it. Times are true. */
export interface Episode {
  readonly skewMs: number;
  readonly fromMs: number;
  readonly toMs: number;
  readonly indexes: readonly number[];
}

/** A cluster that backs up to a faulty target. Each second checks the writer's invariants. */
export class World {
  readonly prng: Prng;
  readonly target = new FaultyTarget();
  readonly site: TestSite;
  readonly cluster: TestCluster;
  /** What has happened, for a failure's message. */
  readonly story: string[] = [];
  second = 0;
  /** Whether objects were ever lost or altered, and whether any have been rolled back. */
  hasLost = false;
  hasRolledBack = false;
  /** The last second in which objects changed behind the leader's back, or it couldn't look. */
  disturbedAt = 0;
  /** The true time at which objects were last lost, altered or rolled back. */
  alteredMs = 0;
  /** While an object is corrupt in a way that no audit can see. */
  hasHiddenFault = false;
  isIdle = false;
  /** At least one put a second, whatever `isIdle` says. */
  isBusy = false;
  /** How far a wrong clock is ahead or behind. */
  readonly skews: readonly number[];
  /** Whether the target tells the time. An archive without it is like one of 0.3.0. */
  readonly hasTargetClock: boolean;
  /** How far every member's clock is off from the start, so that it never steps. */
  readonly constantSkewMs: number;
  readonly episodes: Episode[] = [];
  readonly #members: TestMember[];
  /** The second in which each manifest appeared. Pauses don't count. */
  readonly #baseSeconds = new Map<string, number>();

  constructor(seed: number, { hasClockSteps }: { readonly hasClockSteps: boolean }) {
    this.prng = createPrng(seed);
    const key = this.chance(4) ? importKey(Buffer.alloc(32, 1)) : undefined;
    this.site = new TestSite(this.target, key);
    this.site.retentionMs = RETENTION_SECONDS * 1000;
    this.target.isUnordered = this.chance(2);
    this.target.isFlat = this.chance(4);
    this.hasTargetClock = !this.chance(3);
    if (this.hasTargetClock) this.target.wallMs = () => this.site.clock.wallMs();
    const isOff = this.hasTargetClock && !hasClockSteps;
    this.constantSkewMs = isOff ? this.pick([0, -4_000, -20_000, 8_000]) : 0;
    // Some logs cross a boundary of the archive's folders.
    this.cluster = new TestCluster(this.site, Array(this.chance(2) ? 70 : 0).fill(""));
    // Authentication can't be enabled without a user.
    this.cluster.propose("user");
    this.#members = [this.#newMember(), this.#newMember()];
    this.cluster.elect(this.#members[0]);
    const sizes = [5_000, 20_000, 40_000, 3_600_000, 365 * 86_400_000];
    this.skews = [this.pick(sizes), -this.pick(sizes)];
  }

  get leader(): TestMember {
    return this.cluster.leader!;
  }

  get follower(): TestMember {
    return this.#members.find((member) => member !== this.leader)!;
  }

  get holdings(): Holdings {
    return holdingsOf(this.target, this.site.key);
  }

  chance(oneIn: number): boolean {
    return this.prng.below(oneIn) === 0;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.prng.below(items.length)]!;
  }

  tell(event: string): void {
    this.story.push(`${this.second} s, entry ${this.cluster.log.length}: ${event}`);
  }

  revisionAt(index: number): number {
    return new ToyStore(this.cluster.log.slice(0, index)).revision;
  }

  /** By the true time. */
  indexAt(timeMs: number): number {
    return this.cluster.proposedMs.findLastIndex((each) => each <= timeMs) + 1;
  }

  elect(): void {
    this.tell("election");
    this.cluster.elect(this.follower);
    this.disturbedAt = this.second;
  }

  /** The leader crashes, and leads again after its start. */
  async restart(): Promise<void> {
    this.tell("restart");
    const crashed = this.leader;
    await crashed.kill();
    this.#members[this.#members.indexOf(crashed)] = crashed.revive();
    this.disturbedAt = this.second;
  }

  /** The leader is lost with its disk, and its successor knows nothing of the archive. */
  async replace(): Promise<void> {
    this.tell("leader replaced");
    const lost = this.leader;
    await lost.kill();
    this.#members[this.#members.indexOf(lost)] = this.cluster.elect(this.#newMember());
    this.disturbedAt = this.second;
  }

  /** No member runs for so long. */
  async pause(durationMs: number): Promise<void> {
    this.tell(`pause of ${durationMs} ms`);
    for (const member of this.#members) await member.kill();
    this.site.clock.jumpWall(durationMs);
    for (const [i, member] of this.#members.entries()) this.#members[i] = member.revive();
    this.disturbedAt = this.second;
  }

  purgeWal(): void {
    this.tell("WAL purged");
    for (const member of this.#members) member.floor = this.cluster.log.findLastIndex(Boolean) + 1;
  }

  async run(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i++) await this.#tick();
  }

  #newMember(): TestMember {
    return this.cluster.start(new TestMachine(this.site.clock, this.constantSkewMs));
  }

  async #tick(): Promise<void> {
    const { site, cluster, target } = this;
    site.clock.advance(500);
    for (let count = this.isIdle ? 0 : this.prng.below(4); count > 0; count--) {
      cluster.propose(this.pick(["put", "put", "put", "put", "user", "enable", "txn", "lease"]));
    }
    if (this.isBusy) cluster.propose("put");
    const before = { holdings: this.holdings, reported: this.leader.archiver.status.revision };
    this.second++;
    if (target.isDown) this.disturbedAt = this.second;
    site.clock.advance(500);
    await Promise.all(this.#members.map(({ archiver }) => archiver.shipped()));
    // The other jobs need no thread, so they are now done, or wait for the log.
    await setImmediate();
    const { holdings } = this;
    for (const name of site.names(/bases/)) {
      if (!this.#baseSeconds.has(name)) this.#baseSeconds.set(name, this.second);
    }
    this.#checkReported(holdings, before.reported);
    if (this.disturbedAt < this.second) this.#checkRetained(before.holdings, holdings);
  }

  /** What the leader reports as archived can be restored, once it has had the time to look. */
  #checkReported({ restorable }: Holdings, reportedBefore: number): void {
    const { revision, lastError } = this.leader.archiver.status;
    const hasLooked = this.second - this.disturbedAt > NOTICE_SECONDS && lastError === undefined;
    // A rollback is noticed at once: nothing is appended to a log that has lost its end.
    const hasAppended =
      revision > reportedBefore && !this.hasLost && this.disturbedAt < this.second;
    if (revision === 0 || this.hasHiddenFault || !(hasLooked || hasAppended)) return;
    const ends = [...restorable.values()].map((indexes) => this.revisionAt(Math.max(...indexes)));
    expect(Math.max(0, ...ends), "reported as archived").toBeGreaterThanOrEqual(revision);
  }

  /** Retention takes no state that the cluster had within the window, nor the last one there is. */
  #checkRetained(before: Holdings, after: Holdings): void {
    const cutoffMs = this.site.clock.wallMs() - this.site.retentionMs;
    const atCutoff = this.indexAt(cutoffMs);
    for (const [timeline, indexes] of before.restorable) {
      const kept = after.restorable.get(timeline) ?? new Set();
      const lost = [...indexes].filter((index) => index >= atCutoff && !kept.has(index));
      expect(lost, "removed within the window").toEqual([]);
      expect(Math.max(...kept), "removed the newest").toBeGreaterThanOrEqual(Math.max(...indexes));
    }
  }

  /**
   * How many bases of the last timeline have a successor that had expired so many seconds ago, both
   * by the cluster's uptime and by its own time, unless that is in the future.
   */
  expiredBases(seconds: number): number {
    const nowMs = this.site.clock.wallMs();
    const ageSeconds = RETENTION_SECONDS + seconds;
    const bases = this.site.names(/bases/).flatMap((name) => {
      const parsed = parseName(name);
      if (parsed?.kind !== "manifest") return [];
      const second = this.#baseSeconds.get(name)!;
      return [{ ...parsed.base, timeline: timelineOf(parsed.window), second }];
    });
    const { timeline } = bases.toSorted((a, b) => a.second - b.second).at(-1) ?? {};
    const last = bases
      .filter((base) => base.timeline === timeline)
      .findLastIndex(
        ({ second, timeMs }) =>
          this.second - second >= ageSeconds &&
          (timeMs > nowMs || nowMs - timeMs >= 1000 * ageSeconds),
      );
    return Math.max(0, last);
  }

  get secondsSinceBase(): number {
    return this.second - Math.max(...this.#baseSeconds.values());
  }
}
