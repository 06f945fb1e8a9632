import { etcdserverpb as pb } from "@kvorum/api";
import { BackendError, type Engine } from "@kvorum/backends";
import { createPrng } from "@kvorum/base";
import { describe, expect, test } from "vitest";
import type { MemberOptions } from "../../packages/server/src/boot/member-options.ts";
import { NO_METADATA } from "../../packages/server/src/operations/diagnostics/v2-calls.ts";
import { createInnerPeer } from "../../packages/server/src/shared/http/inner-peer.ts";
import { recordingLogger } from "../../packages/server/src/shared/observe/testing/recording-logger.ts";
import { PATHS, SimulatedMember } from "../support/simulated-member.ts";

const QUOTA_BYTES = 400_000;
const VALUE = Buffer.alloc(4_000);
const EMPTY = Buffer.alloc(0);
const REFUSED = "database space exceeded";
const CALLER = { metadata: NO_METADATA, peer: createInnerPeer("test") };
const { ACTIVATE } = pb.AlarmRequest_AlarmAction;

/** A whole member on an engine that appends to a file, and can't tell how much of it is in use. */
class AppendingMember {
  readonly machine: SimulatedMember;
  readonly lines: string[] = [];
  defragmentations = 0;
  disk: "sound" | "full" | "hanging" = "sound";
  /** The size of the volume that holds the engine's file and the WAL. */
  volumeBytes = Infinity;
  /** What a deletion adds to the engine's file, beside its key. */
  deletionBytes = 0;
  #fileBytes = 0;
  readonly #options: Partial<MemberOptions>;

  /** @param factor the engine's bytes for each byte of the records */
  constructor(mode: "space" | "off", { factor = 1, quotaBytes = QUOTA_BYTES } = {}) {
    const engineOf = () => this.#engine(factor);
    this.#options = {
      quotaBytes,
      autoCompaction: { mode },
      logger: recordingLogger((_level, message) => this.lines.push(message)),
      walSegmentBytes: 1 << 20,
      snapshotCountEntries: 10_000,
      get engine() {
        return engineOf();
      },
    };
    this.machine = new SimulatedMember(createPrng(1), this.#options);
  }

  get store() {
    return this.machine.member.store.store;
  }

  get alarms(): number {
    return this.machine.member.store.alarms.list().length;
  }

  get compactions(): number {
    return this.lines.filter((line) => line === "starting auto space compaction").length;
  }

  async start(): Promise<this> {
    this.#resize(0);
    await this.machine.start();
    return this;
  }

  /** Kills the member, and starts it again. */
  async restart(changed: Partial<MemberOptions> = {}): Promise<void> {
    this.machine.crash("drop");
    Object.assign(this.#options, changed);
    await this.machine.start();
  }

  async walBytes(): Promise<number> {
    const { fileSystem, clock } = this.machine;
    const read = async (name: string) => fileSystem.stat(`${PATHS.walDirectory}/${name}`);
    const stats = fileSystem.list(PATHS.walDirectory).then((names) => Promise.all(names.map(read)));
    await clock.run(20);
    return (await stats).reduce((sum, stat) => sum + (stat?.sizeBytes ?? 0), 0);
  }

  wait(seconds: number): Promise<void> {
    return this.machine.clock.run(1_000 * seconds);
  }

  /** Writes a hundredth of the quota, twenty times a second. */
  put(key: string, value = VALUE): Promise<void> {
    const request = pb.PutRequest.fromPartial({ key: Buffer.from(key), value });
    return this.#ask("KV/Put", pb.PutRequest.encode(request).finish());
  }

  async putMany(count: number, keyOf: (i: number) => string): Promise<void> {
    for (let i = 0; i < count; i++) await this.put(keyOf(i));
  }

  async fill(): Promise<void> {
    await expect(this.putMany(1_000, (i) => `live/${i % 10}/${i}`)).rejects.toThrow(REFUSED);
  }

  /** Deletes a fifth of the keys of `fill`. */
  deleteSome(end = "live/2"): Promise<void> {
    const range = { key: Buffer.from("live/0"), rangeEnd: Buffer.from(end), prevKv: false };
    return this.#ask("KV/DeleteRange", pb.DeleteRangeRequest.encode(range).finish());
  }

  compact(): Promise<void> {
    const request = { revision: this.store.currentRevision, physical: false };
    return this.#ask("KV/Compact", pb.CompactionRequest.encode(request).finish());
  }

  raiseAsOperator(): Promise<void> {
    const { id: memberID } = this.machine.member;
    const request = { action: ACTIVATE, memberID, alarm: pb.AlarmType.NOSPACE };
    return this.#ask("Maintenance/Alarm", pb.AlarmRequest.encode(request).finish());
  }

  async #ask(method: string, request: Uint8Array): Promise<void> {
    const { local } = this.machine.member;
    const asked = local.ask(CALLER, `/etcdserverpb.${method}`, request, pb.DefragmentResponse);
    await Promise.allSettled([asked, this.machine.clock.run(50)]);
    await asked;
  }

  #resize(fileBytes: number): void {
    const { fileSystem } = this.machine;
    if (fileBytes + fileSystem.occupiedBytes > this.volumeBytes)
      throw new BackendError("NO_SPACE", "the volume is full");
    this.#fileBytes = fileBytes;
    fileSystem.setCapacity(this.volumeBytes - fileBytes);
  }

  #engine(factor: number): Engine {
    const { stores, fileSystem, clock } = this.machine;
    const engine = stores.engineOf(fileSystem, (apply) => void clock.after(3, apply));
    const open: Engine["open"] = async (options) => {
      const backend = await engine.open(options);
      return {
        ...backend,
        commit: async (ops) => {
          await backend.commit(ops);
          for (const { bucket, key, value } of ops) {
            const bytes = key.length + (value?.length ?? this.deletionBytes);
            if (bucket === "key") this.#resize(this.#fileBytes + factor * bytes);
          }
        },
        stat: () => ({ sizeBytes: this.#fileBytes, sizeInUseBytes: this.#fileBytes }),
        defragment: async () => {
          this.defragmentations++;
          if (this.disk === "full") throw new BackendError("NO_SPACE", "the disk is full");
          if (this.disk === "hanging") await new Promise(() => {});
          this.#resize(factor * backend.stat().sizeBytes);
        },
      };
    };
    return { ...engine, open };
  }
}

describe("mode space", () => {
  test.each([0.5, 1, 3])(
    "keeps recent history and refuses nothing, at %d times the bytes",
    async (factor) => {
      const member = await new AppendingMember("space", { factor }).start();
      const fitting = 100 / factor;
      await member.putMany(fitting / 2, (i) => `k${i % 3}`);
      expect([member.compactions, member.defragmentations]).toEqual([0, 0]);
      for (let i = 0; i < 2 * fitting; i++) {
        await member.put(`k${i % 3}`);
        const { currentRevision, compactRevision } = member.store;
        expect(currentRevision - compactRevision).toBeGreaterThan(fitting / 5);
      }
      expect(member.compactions).toBeLessThan(12);
    },
  );

  test("compacts the history behind live keys that take most of the quota", async () => {
    const member = await new AppendingMember("space").start();
    await member.putMany(70, (i) => `live/${i}`);
    expect(member.compactions).toBe(0);
    await member.putMany(80, () => "hot");
    expect(member.alarms).toBe(0);
  });

  test("leaves a store of live keys alone, and cures it once keys are deleted", async () => {
    const member = await new AppendingMember("space").start();
    await member.put("live/9/9");
    await member.fill();
    await member.wait(30);
    expect([member.alarms, member.compactions, member.defragmentations]).toEqual([1, 0, 0]);
    await expect(member.put("a")).rejects.toThrow(REFUSED);
    await member.deleteSome();
    await member.wait(10);
    expect([member.alarms, member.compactions, member.defragmentations]).toEqual([0, 1, 1]);
    await member.put("a");
  });
});

describe("in another mode", () => {
  test("no revision is dropped, and the user's compaction ends the alarm, also after a kill", async () => {
    const member = await new AppendingMember("off", { factor: 0.5 }).start();
    await member.fill();
    await member.deleteSome();
    await member.wait(10);
    expect([member.alarms, member.store.compactRevision]).toEqual([1, -1]);
    member.disk = "hanging";
    await member.compact();
    await member.wait(1);
    expect(member.alarms).toBe(1);
    member.disk = "sound";
    await member.restart();
    await member.wait(1);
    expect([member.alarms, member.defragmentations]).toEqual([0, 2]);
  });

  test("a full store that was once compacted is defragmented once after a start", async () => {
    const member = await new AppendingMember("off").start();
    await member.compact();
    await member.fill();
    await member.restart();
    await member.wait(30);
    expect([member.alarms, member.defragmentations]).toEqual([1, 1]);
  });

  test("a failed defragmentation is repeated ever more rarely, until it works", async () => {
    const member = await new AppendingMember("off").start();
    await member.fill();
    member.disk = "full";
    await member.deleteSome();
    await member.compact();
    await member.wait(60);
    expect([member.alarms, member.defragmentations, member.machine.faults]).toEqual([1, 4, []]);
    member.disk = "sound";
    await member.wait(20);
    expect(member.alarms).toBe(0);
  });

  test("writes go on while a defragmentation lasts", async () => {
    const member = await new AppendingMember("off").start();
    member.disk = "hanging";
    await member.putMany(70, () => "hot");
    await member.compact();
    await member.putMany(20, () => "hot");
    expect(member.defragmentations).toBe(1);
  });
});

describe("on a small volume", () => {
  const LARGE = Buffer.alloc(250_000, 1);
  const start = (mode: "space" | "off") => {
    const member = new AppendingMember(mode, { quotaBytes: 0 });
    member.volumeBytes = 24_000_000;
    return member.start();
  };

  test("overwrites of one key go on, and the member starts again", async () => {
    const member = await start("space");
    for (let i = 0; i < 150; i++) {
      await member.put("k", LARGE);
      expect(await member.walBytes()).toBeLessThan(member.volumeBytes / 3);
    }
    const { currentRevision } = member.store;
    await member.restart();
    expect([member.store.currentRevision, member.machine.faults]).toEqual([currentRevision, []]);
  });

  test("a sole member raises the alarm in time to delete and compact, which ends it", async () => {
    const member = await start("off");
    const fill = async () => {
      for (let i = 0; i < 100; i++) await member.put(`live/${i % 10}/${i}`, LARGE);
    };
    await expect(fill()).rejects.toThrow(REFUSED);
    await member.deleteSome("live/5");
    await member.compact();
    await member.wait(3);
    await member.put("a", LARGE);
    expect([member.alarms, member.machine.faults]).toEqual([0, []]);
  });

  test("a copy still fits after long keys have been deleted, which doubles the store", async () => {
    const member = await start("off");
    const fill = async () => {
      for (let i = 0; i < 200; i++) await member.put(`live/${i}${"k".repeat(100_000)}`, EMPTY);
    };
    await expect(fill()).rejects.toThrow(REFUSED);
    await member.deleteSome("live0");
    await member.wait(1);
    const { dbSize } = member.machine.member.status();
    expect(2 * dbSize + member.machine.fileSystem.occupiedBytes).toBeLessThan(member.volumeBytes);
  });
});

describe("the alarm", () => {
  test("is not raised by a compaction that makes the file grow", async () => {
    const member = await new AppendingMember("off").start();
    await member.putMany(90, () => "hot");
    member.deletionBytes = 1_000;
    member.disk = "hanging";
    await member.compact();
    await member.putMany(20, () => "hot");
    expect(member.machine.member.status().dbSize).toBeGreaterThan(QUOTA_BYTES);
    expect(member.alarms).toBe(0);
  });

  test.each(["space", "off"] as const)(
    "ends in the mode %s if one request has deleted long keys without values",
    async (mode) => {
      const member = await new AppendingMember(mode).start();
      const fill = async () => {
        for (let i = 0; i < 200; i++) await member.put(`live/${i}${"k".repeat(4_000)}`, EMPTY);
      };
      await expect(fill()).rejects.toThrow(REFUSED);
      await member.deleteSome("live0");
      if (mode === "off") await member.compact();
      await member.wait(10);
      await member.putMany(10, () => "a");
      expect(member.alarms).toBe(0);
    },
  );

  test.each([2 * QUOTA_BYTES, -1])("ends after a start with the quota %d", async (quotaBytes) => {
    const member = await new AppendingMember("off").start();
    await member.fill();
    await member.restart({ quotaBytes });
    await member.wait(1);
    expect(member.alarms).toBe(0);
  });

  test("stays while the write that it refused would not fit", async () => {
    const member = await new AppendingMember("off").start();
    await member.putMany(85, (i) => `live/${i}`);
    await expect(member.put("large", Buffer.alloc(QUOTA_BYTES / 5))).rejects.toThrow(REFUSED);
    await member.wait(5);
    expect(member.alarms).toBe(1);
  });

  test.each(["before", "after"])("stays if an operator raises it %s the member", async (when) => {
    const member = await new AppendingMember("space").start();
    if (when === "after") await member.fill();
    else await member.putMany(90, (i) => `live/${i % 10}/${i}`);
    await member.raiseAsOperator();
    await expect(member.put("large", Buffer.alloc(QUOTA_BYTES / 5))).rejects.toThrow(REFUSED);
    await member.deleteSome();
    await member.wait(5);
    await member.restart({ quotaBytes: -1 });
    await member.wait(5);
    expect(member.alarms).toBe(1);
  });
});
