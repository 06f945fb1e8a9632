import { createPrng, MemoryFileSystem, SimulatedClock } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { describe, expect, test } from "vitest";
import type { ReadOwner } from "../../../replication/consensus/read-index.ts";
import { RevisionTimes } from "./revision-times.ts";

const PATH = "/member/revision-times";
const HOUR_MS = 3_600_000;

/** A member whose log has one entry for each revision, in a cluster that it may lose touch with. */
class Rig {
  readonly clock = new SimulatedClock();
  readonly warnings: string[] = [];
  /** When each revision was committed. */
  readonly written = [0, 0];
  fs = new MemoryFileSystem({ seed: 1 });
  times!: RevisionTimes;
  applied = 1;
  term = 1;
  isConnected = true;
  #waiting: ReadOwner[] = [];
  #life = { isDead: false };

  async start({ owner = "a", spansMax = 1_000 } = {}): Promise<this> {
    const { clock, fs } = this;
    await fs.makeDirectory("/member");
    await fs.syncDirectory("/");
    const life = { isDead: false };
    this.#life = life;
    const logger = { warn: (text: string) => void this.warnings.push(text) };
    const ownClock = {
      wallMs: () => clock.wallMs(),
      nowMs: () => clock.nowMs(),
      every: (ms: number, run: () => void) => clock.every(ms, () => life.isDead || run()),
    };
    this.times = new RevisionTimes({
      owner,
      spansMax,
      clock: ownClock as never,
      file: { fs, path: PATH, clock, logger: logger as never },
      node: { leader: 1n, lastIndex: this.written.length - 1, termAt: () => this.term },
      reads: { wait: (read) => (this.isConnected ? read.ready() : void this.#waiting.push(read)) },
      revision: () => this.applied,
      position: () => ({ index: this.applied, term: this.term }),
    });
    await this.times.open();
    this.connect();
    this.times.start();
    return this;
  }

  kill(): void {
    this.#life.isDead = true;
    this.isConnected = false;
    this.#waiting = [];
  }

  connect(): void {
    this.isConnected = true;
    this.applied = this.written.length - 1;
    this.times.applied();
    for (const read of this.#waiting.splice(0)) read.ready();
  }

  /** Waits, and writes. @returns the revision */
  async write(afterMs = 5_000): Promise<number> {
    await this.pass(afterMs);
    const revision = this.written.push(this.clock.wallMs()) - 1;
    if (this.isConnected) this.connect();
    return revision;
  }

  pass(ms: number): Promise<void> {
    return this.clock.run(ms);
  }

  /** The revision at a time, or why it is unknown. */
  at(timeMs: number): number | string {
    const found = this.times.revisionAt(timeMs);
    return found.kind === "found" ? found.revision : found.reason;
  }

  errorMs(revision: number): number | undefined {
    const timeMs = this.times.timeOf(revision);
    return timeMs && timeMs - this.written[revision]!;
  }
}

describe("RevisionTimes", () => {
  test("knows a write at once, and the revision at any time since the start", async () => {
    const rig = await new Rig().start();
    const startMs = rig.clock.wallMs();
    const first = await rig.write();
    expect(rig.errorMs(first)).toBe(1);
    const second = await rig.write(60_000);
    await rig.pass(60_000);
    const secondMs = rig.written[second]!;
    expect([-30_000, 0, 1, 30_000].map((ms) => rig.at(secondMs + ms))).toEqual([2, 2, 3, 3]);
    expect([startMs - 1, rig.clock.wallMs() + 1].map((ms) => rig.at(ms))).toEqual([
      "too-old",
      "future",
    ]);
    expect([0, 1, second + 1].map((revision) => rig.times.timeOf(revision))).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  });

  test("doesn't date what it catches up on after a partition", async () => {
    const rig = await new Rig().start();
    const before = await rig.write();
    rig.isConnected = false;
    const missed = await rig.write();
    await rig.pass(5_000);
    expect(rig.at(rig.written[missed]! + 1_000)).toBe("gap");
    rig.connect();
    const after = await rig.write(1_000);
    expect([before, missed, after].map((one) => rig.errorMs(one))).toEqual([1, undefined, 1]);
    expect(rig.at(rig.written[missed]! + 1_000)).toBe("gap");
  });

  test("keeps times across a stop, and doesn't date a replay after a crash", async () => {
    const rig = await new Rig().start();
    const first = await rig.write();
    await rig.times.close();
    await rig.pass(60_000);
    await rig.start();
    expect(rig.at(rig.clock.wallMs() - 30_000)).toBe(first);
    const saved = await rig.write();
    const unsaved = await rig.write();
    rig.kill();
    rig.applied = 1;
    await rig.pass(60_000);
    await rig.start();
    expect([first, saved, unsaved].map((one) => rig.errorMs(one))).toEqual([1, 1, undefined]);
  });

  test.each(["a shorter log", "another term", "another member"])(
    "forgets the times of %s",
    async (change) => {
      const rig = await new Rig().start();
      await rig.write();
      const reused = await rig.write();
      await rig.times.close();
      if (change === "a shorter log") rig.applied = --rig.written.length - 1;
      if (change === "another term") rig.term++;
      await rig.start({ owner: change === "another member" ? "b" : "a" });
      expect(rig.times.timeOf(reused)).toBeUndefined();
      if (change !== "a shorter log") return;
      expect(await rig.write()).toBe(reused);
      // The new time is not saved, so the old one must be gone from the file.
      rig.kill();
      await rig.start();
      expect([rig.errorMs(reused - 1), rig.errorMs(reused)]).toEqual([1, undefined]);
    },
  );

  test.each([HOUR_MS, -8_000])("has no result for times in a clock step of %d ms", async (ms) => {
    const rig = await new Rig().start();
    const early = await rig.write();
    await rig.write(20_000);
    const stepMs = rig.clock.wallMs();
    rig.clock.jumpWall(ms);
    const late = await rig.write(20_000);
    await rig.times.close();
    await rig.pass(10);
    await rig.start();
    expect([early, late].map((one) => rig.errorMs(one))).toEqual([1, 1]);
    expect(rig.at(stepMs + ms / 2)).toBe("clock-step");
    expect(rig.at(rig.written[late]! + 1)).toBe(late);
    expect(rig.times.revisionAt(rig.written[early]! + 1)).toEqual({
      kind: "found",
      revision: early,
      clockStepMs: ms,
    });
  });

  test("notices a clock that went back while the member was stopped", async () => {
    const rig = await new Rig().start();
    const first = await rig.write(20_000);
    await rig.times.close();
    rig.clock.jumpWall(-10_000);
    await rig.start();
    const second = await rig.write();
    await rig.pass(20_000);
    expect([first, second].map((one) => rig.errorMs(one))).toEqual([1, 1]);
    expect(rig.at(rig.written[second]! + 1)).toBe("clock-step");
  });

  test("takes a corrupt file up to the corruption, and survives a full disk", async () => {
    const rig = await new Rig().start();
    const [first, second] = [await rig.write(), await rig.write()];
    await rig.times.close();
    await rig.fs.writeFile(PATH, (await rig.fs.readFile(PATH)).subarray(0, -5));
    await rig.start();
    await rig.pass(1_000);
    rig.fs.inject({ operation: "write", code: "ENOSPC" });
    const third = await rig.write();
    await rig.pass(20_000);
    rig.kill();
    await rig.start();
    expect([first, second, third].map((one) => rig.errorMs(one))).toEqual([1, undefined, 1]);
    expect(rig.warnings).toEqual(["failed to save the times of revisions"]);
  });

  test("merges spans, then drops the oldest, and keeps its file bounded", async () => {
    const rig = await new Rig().start({ spansMax: 40 });
    for (let i = 0; i < 200; i++) await rig.write(500);
    await rig.times.close();
    await rig.start({ spansMax: 40 });
    expect((await rig.fs.stat(PATH))!.sizeBytes).toBeLessThanOrEqual(40 * 32);
    const known = rig.written.map((_, one) => rig.errorMs(one)).filter((ms) => ms !== undefined);
    expect(known.length).toBeGreaterThan(50);
    expect(Math.max(...known)).toBeLessThan(1_200);
    expect(rig.at(rig.written[10]!)).toBe("too-old");
  });

  const seed = testSeed({ fixed: 84 });
  test(`is never wrong, whatever happens (seed ${seed})`, async () => {
    const prng = createPrng(seed);
    const rig = await new Rig().start({ spansMax: 200 });
    let results = 0;
    for (let round = 0; round < 1_000; round++) {
      await rig.write(prng.below(4) === 0 ? prng.below(4_000) : prng.below(300));
      const fault = prng.below(40);
      if (fault === 0) rig.isConnected = false;
      else if (fault === 1) rig.clock.stall(prng.below(5_000));
      else if (fault === 2) {
        rig.kill();
        rig.fs = rig.fs.crash("tear");
        await rig.write(prng.below(3_000));
        await rig.start({ spansMax: 200 });
      } else if (fault < 10) rig.connect();
      const revision = rig.written.length - 1 - prng.below(Math.min(30, round + 1));
      expect(rig.errorMs(revision) ?? 1).toSatisfy((ms: number) => ms > 0 && ms <= 1_500);
      const timeMs = rig.clock.wallMs() - prng.below(20_000);
      const found = rig.at(timeMs);
      if (typeof found === "string") continue;
      results++;
      expect(rig.written[found]).toBeLessThan(timeMs);
      expect(rig.written[found + 1] ?? Infinity).toBeGreaterThanOrEqual(timeMs - 1_500);
    }
    expect(results).toBeGreaterThan(500);
  });
});
