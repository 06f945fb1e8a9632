import { setImmediate } from "node:timers/promises";
import { createPrng, type Prng } from "@kvorum/base";
import { expect } from "vitest";
import { importKey } from "../format/key.js";
import { parseName } from "../format/names.js";
import { TestCluster, type TestMember, TestSite, ToyStore } from "./cluster.js";
import { FaultyTarget } from "./faulty-target.js";
import { type Holdings, holdingsOf } from "./oracle.js";

export const RETENTION_SECONDS = 24;
/** Within this time a leader audits its window, also if it must first wait out a failure. */
export const NOTICE_SECONDS = RETENTION_SECONDS / 4 + 13;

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
  /** While an object is corrupt in a way that no audit can see. */
  hasHiddenFault = false;
  isIdle = false;
  readonly #members: TestMember[];

  constructor(seed: number) {
    this.prng = createPrng(seed);
    const key = this.chance(4) ? importKey(Buffer.alloc(32, 1)) : undefined;
    this.site = new TestSite(this.target, key);
    this.site.retentionMs = RETENTION_SECONDS * 1000;
    this.target.isUnordered = this.chance(2);
    this.target.isFlat = this.chance(4);
    // Some logs cross a boundary of the archive's folders.
    this.cluster = new TestCluster(this.site, Array(this.chance(2) ? 70 : 0).fill(""));
    // Authentication can't be enabled without a user.
    this.cluster.propose("user");
    this.#members = [this.cluster.start(), this.cluster.start()];
    this.cluster.elect(this.#members[0]);
  }

  get leader(): TestMember {
    return this.cluster.leader!;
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

  elect(): void {
    this.tell("election");
    this.cluster.elect(this.#members.find((member) => member !== this.leader));
    this.disturbedAt = this.second;
  }

  /** The leader crashes, and its successor knows nothing of the archive. */
  async restart(): Promise<void> {
    this.tell("restart");
    const crashed = this.leader;
    const { isDown } = this.target;
    this.target.isDown = true;
    await crashed.archiver.stop();
    this.target.isDown = isDown;
    this.site.members.delete(crashed);
    this.#members[this.#members.indexOf(crashed)] = this.cluster.elect(this.cluster.start());
    this.disturbedAt = this.second;
  }

  purgeWal(): void {
    this.tell("WAL purged");
    for (const member of this.#members) member.floor = this.cluster.log.findLastIndex(Boolean) + 1;
  }

  async run(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i++) await this.#tick();
  }

  async #tick(): Promise<void> {
    const { site, cluster, target } = this;
    site.clock.advance(500);
    for (let count = this.isIdle ? 0 : this.prng.below(4); count > 0; count--) {
      cluster.propose(this.pick(["put", "put", "put", "put", "user", "enable", "txn", "lease"]));
    }
    const before = { holdings: this.holdings, reported: this.leader.archiver.status.revision };
    this.second++;
    if (target.isDown) this.disturbedAt = this.second;
    site.clock.advance(500);
    await Promise.all(this.#members.map(({ archiver }) => archiver.shipped()));
    // The other jobs need no thread, so they are now done, or wait for the log.
    await setImmediate();
    const { holdings } = this;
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
    const atCutoff = this.cluster.proposedMs.findLastIndex((timeMs) => timeMs <= cutoffMs) + 1;
    for (const [timeline, indexes] of before.restorable) {
      const kept = after.restorable.get(timeline) ?? new Set();
      const lost = [...indexes].filter((index) => index >= atCutoff && !kept.has(index));
      expect(lost, "removed within the window").toEqual([]);
      expect(Math.max(...kept), "removed the newest").toBeGreaterThanOrEqual(Math.max(...indexes));
    }
  }

  /** How many bases have a successor that was past the cutoff so many seconds ago. */
  expiredBases(seconds: number): number {
    const cutoffMs = this.site.clock.wallMs() - this.site.retentionMs - seconds * 1000;
    const old = this.site.names(/bases/).filter((name) => {
      const parsed = parseName(name);
      return parsed?.kind === "manifest" && parsed.base.timeMs <= cutoffMs;
    });
    return Math.max(0, old.length - 1);
  }
}
