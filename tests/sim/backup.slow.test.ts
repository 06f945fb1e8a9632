import { etcdserverpb, ProposalField } from "@kvorum/api";
import { createMemoryEngine } from "@kvorum/backends";
import {
  Archive,
  type Archiver,
  findNewest,
  MemoryTarget,
  readOwner,
  restore,
  verifyArchive,
} from "@kvorum/backup";
import { createPrng, MemoryFileSystem } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { OfflineStore } from "@kvorum/server/backup";
import { expect, onTestFinished, test, vi } from "vitest";
import { stagedStorePath } from "../../packages/server/src/boot/join/place-restored.ts";
import type { MemberOptions } from "../../packages/server/src/boot/member-options.ts";
import type { MemberParts } from "../../packages/server/src/boot/open-member.ts";
import { MemberBackup } from "../../packages/server/src/operations/backup/member-backup.ts";
import { MemberSource } from "../../packages/server/src/operations/backup/member-source.ts";
import { stageRestore } from "../../packages/server/src/operations/backup/stage-restore.ts";
import { diskLimits } from "../../packages/server/src/operations/space/limits.ts";
import type { Member } from "../../packages/server/src/process/member/member.ts";
import { proposeOnce } from "../../packages/server/src/replication/consensus/proposals/propose-once.ts";
import { recordingLogger } from "../../packages/server/src/shared/observe/testing/recording-logger.ts";
import { put } from "../support/rpc.ts";
import { SimulatedEngine } from "../support/simulated-engine.ts";
import { PATHS, SimulatedMember } from "../support/simulated-member.ts";

/** The backlog in a member's WAL, whose segments have 16 KiB here. */

const BACKLOG_BYTES = 20 * 16_384;

async function backedUpMember(options: Partial<MemberOptions> = {}) {
  const flags = { walsMax: 1, commitIntervalMs: 200, ...options };
  const machine = new SimulatedMember(createPrng(1), flags);
  const target = new MemoryTarget();
  const warnings: string[] = [];
  const logger = { ...recordingLogger(), warn: (message: string) => warnings.push(message) };
  let running: { member: Member; parts: MemberParts; archiver: Archiver };
  const attach = (member: Member) =>
    member.observe((parts, link) => {
      const { clock } = parts.options;
      const archive = new Archive({ target, key: undefined, clock });
      const limits = { retentionMs: 3_600_000, backlogBytesMax: BACKLOG_BYTES };
      const logged = { ...parts, options: { ...parts.options, logger } };
      const backup = new MemberBackup({ ...limits, archive, member, parts: logged, link });
      running = { member, parts, archiver: backup.archiver };
      return backup.observer;
    });
  const until = async (isDone: () => boolean) => {
    while (!isDone()) await machine.clock.run(20);
  };
  const wait = async (promise: Promise<unknown>) => {
    let isDone = false;
    const done = promise.finally(() => {
      isDone = true;
    });
    await until(() => isDone);
    await done;
  };
  const revision = () => running.member.store.store.currentRevision;
  const start = () => wait(machine.begin(undefined, attach));
  await start();
  return {
    machine,
    target,
    warnings,
    start,
    revision,
    archived: () => until(() => running.archiver.status.revision === revision()),
    hash: async () => (await running.member.store.store.hashKv(0)).hash,
    async walSegments() {
      const listing = running.parts.options.fs.list(running.parts.disk.dataDir.walDirectory);
      await wait(listing);
      return (await listing).filter((name) => name.endsWith(".wal")).length;
    },
    /** Writes about so many segments, and lets the purge pass. */
    async write(segments: number) {
      for (let i = 0; i < segments; i++) {
        const request = put({ key: Buffer.from(`key${i}`), value: Buffer.alloc(1_600, i) });
        const bytes = etcdserverpb.PutRequest.encode(request).finish();
        const { proposer } = running.member.consensus;
        await wait(
          Promise.all(
            Array.from({ length: 10 }, () => proposeOnce(proposer, ProposalField.put, bytes)),
          ),
        );
      }
      await machine.clock.run(32_000);
    },
  };
}

function reading(target: MemoryTarget) {
  const place = { engine: createMemoryEngine(), fs: new MemoryFileSystem(), directory: "/replay" };
  return {
    archive: new Archive({ target, key: undefined, clock: nodeClock }),
    openReplica: OfflineStore.open.bind(undefined, { ...place, clock: nodeClock }),
    onWarning: expect.unreachable,
  };
}

test("unshipped entries outlast purges and a crash, and are released once shipped", async () => {
  const member = await backedUpMember();
  await member.archived();
  member.target.isDown = true;
  await member.write(8);
  member.machine.crash("drop");
  await member.start();
  await member.write(8);
  expect(await member.walSegments()).toBeGreaterThan(14);
  member.target.isDown = false;
  await member.archived();
  await member.write(1);
  await member.archived();
  expect(await member.walSegments()).toBeLessThan(8);

  const { ranges, problems } = await verifyArchive(reading(member.target));
  expect([ranges, problems]).toMatchObject([[{ firstRevision: 1, lastRevision: 171 }], []]);
  const { replica } = await restore({ ...reading(member.target), point: { kind: "newest" } });
  expect((await replica.digest()).keys).toBe(`${await member.hash()} -1`);
  await replica.close();
});

test("beyond its bound the backlog is dropped, writes go on, and a base follows the gap", async () => {
  const member = await backedUpMember();
  await member.archived();
  member.target.isDown = true;
  await member.write(40);
  expect([member.revision(), await member.walSegments()]).toEqual([401, 21]);
  member.target.isDown = false;
  await member.archived();
  await member.write(1);
  await member.archived();

  expect(member.warnings.at(-1)).toContain("the backup has a gap");
  const { ranges, problems } = await verifyArchive(reading(member.target));
  expect(problems).toEqual([]);
  expect(ranges).toMatchObject([
    { firstRevision: 1 },
    { firstRevision: 401, lastRevision: 411, timeline: ranges[0]!.timeline },
  ]);
});

test("segments that are cut early count with their real size", async () => {
  const { walSegments, segmentBytesMin } = diskLimits;
  Object.assign(diskLimits, { walSegments: 1e9, segmentBytesMin: 16_384 });
  onTestFinished(() => void Object.assign(diskLimits, { walSegments, segmentBytesMin }));
  const member = await backedUpMember({ walSegmentBytes: BACKLOG_BYTES, quotaBytes: 1e9 });
  await member.archived();
  member.target.isDown = true;
  await member.write(15);
  member.target.isDown = false;
  await member.archived();
  expect(member.warnings.join()).not.toContain("the backup has a gap");
});

test("on a small disk a purge keeps no backlog, however late the archiver is", async () => {
  const late = vi.spyOn(MemberSource.prototype, "retain").mockResolvedValue();
  onTestFinished(() => late.mockRestore());
  const member = await backedUpMember();
  member.machine.fileSystem.setCapacity(100_000_000);
  await member.write(15);
  expect(await member.walSegments()).toBeLessThan(8);
});

test("a restore takes no disk space beside its store, and replaces one that was staged", async () => {
  const member = await backedUpMember();
  await member.write(2);
  await member.archived();
  // The records of this engine take none of the file system's space.
  const fs = new MemoryFileSystem({ capacityBytes: 8_192 });
  const stores = new SimulatedEngine(createPrng(1));
  await fs.makeDirectory(PATHS.snapDirectory);
  const { archive } = reading(member.target);
  const self = { id: 1n, name: "a", peerUrls: ["http://a"], isLearner: false, clientUrls: [] };
  const staging = {
    fs,
    archive,
    clock: nodeClock,
    logger: recordingLogger(),
    name: self.name,
    advertisePeerUrls: self.peerUrls,
    dataDir: PATHS,
    engine: stores.engineOf(fs, queueMicrotask),
    cluster: { id: 2n, self: self.id, members: [self] },
    signal: new AbortController().signal,
  };
  const staged = new Set<unknown>();
  for (let round = 0; round < 2; round++) {
    const newest = await findNewest(archive, await readOwner(archive));
    expect((await stageRestore(staging, newest)).restore.revision).toBe(member.revision());
    staged.add((await stores.storeIn(fs, stagedStorePath(PATHS)))!.name);
  }
  expect(staged.size).toBe(2);
});
