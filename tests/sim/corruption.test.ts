import { etcdserverpb } from "@kvorum/api";
import { BackendError } from "@kvorum/backends";
import { createPrng, type FileSystem } from "@kvorum/base";
import { encodeRevisionKey } from "@kvorum/mvcc";
import { expect, test, vi } from "vitest";
import type { MemberOptions } from "../../packages/server/src/boot/member-options.ts";
import { recordingLogger } from "../../packages/server/src/shared/observe/testing/recording-logger.ts";
import { SimulatedMember } from "../support/simulated-member.ts";

/** A sole member in simulated time, whose engine loses a record behind its back. */

const MINUTE_MS = 60_000;
const NOTE = "/data/member/corruption";
const UNCHECKED = "/data/member/unchecked";
const FULL_CHECK = "checking the whole store before serving";

class Host extends SimulatedMember {
  readonly log: string[];

  constructor(options: Partial<MemberOptions> = {}) {
    const log: string[] = [];
    const logger = recordingLogger((_, message) => log.push(message));
    const indexCheckpoints = { sinceBytesMin: 1, checkIntervalMs: 1_000 };
    super(createPrng(1), { logger, indexCheckpoints, exitsForRepair: true, ...options });
    this.log = log;
  }

  /** Starts the member, writes some keys, and waits until an index checkpoint has them. */
  async fill(): Promise<void> {
    const { store } = (await this.start()).store;
    const empty = etcdserverpb.PutRequest.decode(new Uint8Array(0));
    for (let i = 0; i < 50; i++) store.put({ ...empty, key: Buffer.from(`k${i % 5}`) });
    await this.clock.run(5_000);
  }

  /** The record is an old one, which neither a read of the keys nor a start looks at. */
  async loseRecord(): Promise<void> {
    const key = encodeRevisionKey(3, 0);
    void this.member.store.backend.commit([{ bucket: "key", key, value: undefined }]);
    await this.clock.run(100);
  }

  async has(path: string): Promise<boolean> {
    const stat = this.fileSystem.stat(path);
    await this.clock.run(10);
    return (await stat) !== undefined;
  }

  count(message: string): number {
    return this.log.filter((line) => line === message).length;
  }
}

test("a scrub finds a lost record; the sole member serves on, and no restart forgets it", async () => {
  const host = new Host({ scrubIntervalMs: MINUTE_MS });
  await host.fill();
  await host.clock.run(2 * MINUTE_MS);
  const { lastScrubMs } = host.member.counts();
  expect(lastScrubMs).toBeGreaterThan(host.clock.wallMs() - 1.1 * MINUTE_MS);
  await host.loseRecord();
  await host.clock.run(3 * MINUTE_MS);
  expect(host.member.corruption?.message).toContain("lost");
  expect(host.member.counts().lastScrubMs).toBe(lastScrubMs);
  expect(host.count("can't exit for a repair yet")).toBe(1);
  expect(host.faults).toEqual([]);
  for (let starts = 0; starts < 2; starts++) {
    host.crash("drop");
    await expect(host.start()).rejects.toThrow("lost");
  }
});

test("the time of the last scrub outlives a restart", async () => {
  const host = new Host({ scrubIntervalMs: 60 * MINUTE_MS });
  await host.fill();
  await host.clock.run(3 * MINUTE_MS);
  const { lastScrubMs } = host.member.counts();
  await host.stop();
  await host.start();
  expect(host.member.counts().lastScrubMs).toBe(lastScrubMs ?? "a time");
});

test("an error that a scrub can't confirm is dropped, even if scrubs are off", async () => {
  const host = new Host();
  await host.fill();
  host.member.noticeCorruption(new BackendError("IO", "EMFILE: too many open files"));
  expect(host.member.corruption).toBeUndefined();
  host.member.noticeCorruption(new BackendError("IO", "EIO: i/o error, read"));
  await host.clock.run(100);
  expect([host.member.corruption?.message, await host.has(NOTE)]).toEqual([
    "EIO: i/o error, read",
    true,
  ]);
  await host.clock.run(MINUTE_MS);
  expect([host.member.corruption, await host.has(NOTE)]).toEqual([undefined, false]);
  expect(host.count("finished scrub")).toBe(1);
});

test("a defragmentation that meets corruption notes it", async () => {
  const host = new Host();
  await host.fill();
  const error = new BackendError("CORRUPT", "a bad page");
  vi.spyOn(host.member.store.backend, "defragment").mockRejectedValue(error);
  await expect(host.member.maintenance.defragment()).rejects.toBe(error);
  await host.clock.run(100);
  expect([host.member.corruption, await host.has(NOTE)]).toEqual([error, true]);
});

test("a fault is reported once its note is durable, and a start that passes drops the note", async () => {
  const host: Host = new Host({ onFault: () => host.crash("drop") });
  await host.fill();
  host.member.store.buffered.fail(new BackendError("CORRUPT", "a wrong checksum"));
  await host.clock.run(100);
  expect(await host.has(NOTE)).toBe(true);
  await host.start();
  expect([host.count(FULL_CHECK), await host.has(NOTE)]).toEqual([1, false]);
});

test.each(["asynchronous", "synchronous"])(
  "a disk that refuses the %s write of the note doesn't hide the error",
  async (kind) => {
    const host = new Host();
    await host.fill();
    const fs: FileSystem = host.fileSystem;
    const full = Object.assign(new Error("ENOSPC"), { code: "ENOSPC" });
    vi.spyOn(fs, "writeFile").mockRejectedValue(full);
    if (kind === "synchronous") {
      fs.writeFileSync = () => {
        throw full;
      };
    }
    const error = new BackendError("CORRUPT", "a wrong checksum");
    host.member.store.buffered.fail(error);
    await host.clock.run(100);
    expect(host.faults[0]).toBe(error);
    expect(host.log).toContain("failed to update the corruption note");
  },
);

test("a process that dies before its background check makes the next start check all", async () => {
  const host = new Host();
  await host.fill();
  await host.loseRecord();
  host.crash("keep");
  // The background check would find the loss, but the process ends first, as by a signal.
  const die = (message: string) => message === "kvstore restored" && host.crash("keep");
  // The start of a process that has died fails or never ends.
  void Promise.allSettled([
    host.begin(() => ({ logger: recordingLogger((_, line) => die(line)) })),
  ]);
  await host.clock.run(5_000);
  expect([await host.has(UNCHECKED), await host.has(NOTE)]).toEqual([true, false]);
  await expect(host.start()).rejects.toThrow("lost");
  // A start believes corruption only if a second check finds it too.
  expect(host.count(FULL_CHECK)).toBe(2);
});

test("a crash after the background check, or an orderly stop, costs no full check", async () => {
  const host = new Host();
  await host.fill();
  await host.stop();
  await host.start();
  await host.stop();
  await host.start();
  await host.clock.run(5_000);
  host.crash("keep");
  await host.start();
  expect(host.count(FULL_CHECK)).toBe(0);
});
