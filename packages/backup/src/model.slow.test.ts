import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { scratchDirectory, testSeeds } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { Archive } from "./archive.ts";
import { asBackupError, BackupError } from "./backup-error.ts";
import { timelineOf } from "./format/names.ts";
import { listArchive, readCatalog } from "./read/catalog.ts";
import { findClockSteps } from "./read/clock-steps.ts";
import { type RestorePoint, restore } from "./read/restore.ts";
import { verifyArchive } from "./read/verify.ts";
import { openTarget } from "./target/open-target.ts";
import type { Target } from "./target/target.ts";
import { openReplica, type TestMember } from "./testing/cluster.ts";
import { type Episode, NOTICE_SECONDS, RETENTION_SECONDS, World } from "./testing/world.ts";

/**
 * The backup's three invariants, against every fault of a target or a clock that we know of:
 *
 * 1. A restore gives the state that was asked for, or fails, and `list` and `verify` agree with it.
 * 2. What the leader reports as archived can be restored.
 * 3. Retention removes what has expired, nothing else, and misleads no reader.
 *
 * `World` checks 2 and 3 each second. KVORUM_SEEDS=2000 makes a long run.
 */

type Step = (world: World) => Promise<void> | void;

const isAuth = (entry: string) => /^(user|enable)/.test(entry);

/** None of these loses an object, so the archive must stay healthy. */
const HARMLESS: Step[] = [
  (world) => world.run(1 + world.prng.below(15)),
  (world) => world.elect(),
  (world) => world.restart(),
  (world) => world.replace(),
  function toggleLoad(world) {
    world.isIdle = !world.isIdle;
  },
  async function outage(world) {
    world.tell("outage");
    world.target.isDown = true;
    await world.run(1 + world.prng.below(8));
    if (world.chance(2)) await world.restart();
    if (world.chance(4)) world.purgeWal();
    world.target.isDown = false;
  },
  async function refuseDeletions(world) {
    const pattern = world.pick([/./, /bases/, /parts/, /log/, /^windows/, /[05]$/]);
    world.tell(`locked ${pattern}`);
    world.target.isLocked = (name) => pattern.test(name);
    await world.run(1 + world.prng.below(20));
    await checkReaders(world);
    world.target.isLocked = () => false;
  },
  gap,
  fillUp,
  readDuringRetention,
];

const CLOCKS: Step[] = [
  function stepWhileRunning(world) {
    return withWrongClock(world, world.leader, () => {});
  },
  function startWithWrongClock(world) {
    return withWrongClock(world, world.leader, () => world.restart());
  },
  function leadForAMoment(world) {
    return withWrongClock(world, world.follower, () => world.elect());
  },
  function jumpAgainAndAgain(world) {
    const { machine } = world.leader;
    return withWrongClock(world, world.leader, async () => {
      // Only a clock that is ahead goes on jumping, so that its times run backwards just once.
      // Without the target's clock, all jumps but the last would pass for idle time.
      for (let jumps = machine.skewMs > 0 && world.hasTargetClock ? 6 : 0; jumps > 0; jumps--) {
        await world.run(2);
        machine.setSkew(machine.skewMs + 1000 * RETENTION_SECONDS);
        if (world.chance(3)) await world.restart();
      }
    });
  },
  async function pauseForWeeks(world) {
    await world.pause((2 + world.prng.below(5)) * 7 * 86_400_000);
    await checkGoesOn(world);
  },
];

const ROLLBACKS: Step[] = [
  async function rollBack(world) {
    const copy = new Map(world.target.objects);
    await world.run(1 + world.prng.below(15));
    disturb(world, "rolled back", () => world.target.replaceWith(copy));
    world.hasRolledBack = true;
  },
  async function unmount(world) {
    const volume = new Map(world.target.objects);
    world.hasRolledBack = true;
    disturb(world, "unmounted", () => world.target.objects.clear());
    await world.run(1 + world.prng.below(12));
    disturb(world, "mounted", () => world.target.replaceWith(volume));
  },
];

/** No object is lost, so each second's check of retention applies in full. */
const LISTINGS: Step[] = [
  (world) => withFaultyListings(world, () => true),
  (world) => withFaultyListings(world, () => world.chance(2)),
  (world) => withFaultyListings(world, () => world.chance(8)),
];

const LOSSES: Step[] = [
  (world) => lose(world, someOf(world, world.pick([/./, /log/, /bases/, /^windows/]))),
  (world) => lose(world, world.site.names(/parts/).slice(-1)),
  (world) => lose(world, world.site.names(/log/).slice(-1 - world.prng.below(12))),
  function loseFolder(world) {
    const [name = ""] = someOf(world, /./);
    const folder = name.split("/", 1 + world.prng.below(2)).join("/");
    lose(world, world.site.names(new RegExp(`^${folder}`)));
  },
  function truncate(world) {
    const [name] = someOf(world, /parts|log/);
    if (name === undefined) return;
    const bytes = world.target.objects.get(name)!.subarray(0, -1);
    world.hasLost = true;
    disturb(world, `truncated ${name}`, () => world.target.objects.set(name, bytes));
  },
  async function flipBit(world) {
    // The audit compares sizes, so only `verify` and retention find this.
    const { objects } = world.target;
    const [name] = world.site.names(/parts/).slice(-1);
    if (name === undefined) return;
    const intact = objects.get(name)!;
    const flipped = Buffer.from(intact);
    flipped[60]! ^= 1;
    world.hasLost = world.hasHiddenFault = true;
    disturb(world, `flipped a bit of ${name}`, () => objects.set(name, flipped));
    await world.run(RETENTION_SECONDS + 10);
    await checkReaders(world);
    if (objects.has(name)) disturb(world, "flipped it back", () => objects.set(name, intact));
    world.hasHiddenFault = false;
  },
  async function loseWhileWriting(world) {
    let calls = 1 + world.prng.below(20);
    world.target.beforeChange = () => {
      if (--calls === 0) lose(world, [...world.target.objects.keys()].slice(-2));
    };
    await world.run(10);
    world.target.beforeChange = () => {};
  },
];

// Five seeds in a row have each set of faults.
test.each(testSeeds(5))("seed %i", async (seed) => {
  const hasClockSteps = seed % 3 !== 0;
  const world = new World(seed, { hasClockSteps });
  const faults = [[], ROLLBACKS, LOSSES, LISTINGS, [...ROLLBACKS, ...LOSSES, ...LISTINGS]][
    seed % 5
  ]!;
  try {
    await world.run(1 + world.prng.below(30));
    for (let step = 0; step < 12; step++) {
      await world.pick(faults.length > 0 && world.chance(2) ? faults : HARMLESS)(world);
      if (hasClockSteps && world.chance(4)) await world.pick(CLOCKS)(world);
      if (world.chance(2)) await checkReaders(world);
      await world.run(world.prng.below(world.chance(4) ? 30 : 4));
    }
    await checkRecovery(world);
    await checkLinkedCopy(world);
  } catch (error) {
    console.log([`KVORUM_SEED=${seed}`, ...world.story].join("\n"));
    throw error;
  }
});

function someOf(world: World, pattern: RegExp): string[] {
  const names = world.site.names(pattern);
  return names.length === 0 ? [] : [world.pick(names)];
}

function disturb(world: World, event: string, change: () => void): void {
  world.tell(event);
  change();
  world.disturbedAt = world.second;
  world.alteredMs = world.site.clock.wallMs();
}

function lose(world: World, names: readonly string[]): void {
  world.hasLost = true;
  disturb(world, `lost ${names}`, () => {
    for (const name of names) world.target.objects.delete(name);
  });
}

/** @param isHit draws whether one listing lacks one name */
async function withFaultyListings(world: World, isHit: () => boolean): Promise<void> {
  const { target } = world;
  const pattern = world.pick([/./, /bases/, /parts/, /log/, /^windows/, /^windows|bases/]);
  const breaksOff = world.chance(4);
  world.tell(`listings lack ${pattern}${breaksOff ? ", and some break off" : ""}`);
  target.isUnlisted = (name) => pattern.test(name) && isHit();
  target.breaksOff = () => breaksOff && world.chance(4);
  await world.run(world.prng.below(10));
  // A new leader takes every earlier base without a manifest for abandoned.
  if (world.chance(2)) await world.restart();
  await world.run(1 + world.prng.below(15));
  target.isUnlisted = target.breaksOff = () => false;
  await world.run(NOTICE_SECONDS);
}

function isHealthy(world: World): boolean {
  return !world.hasLost && !world.hasRolledBack;
}

async function timelinesOf(world: World): Promise<string[]> {
  return [...new Set([...(await world.site.archive.windows()).keys()].map(timelineOf))];
}

/** @param change puts the wrong clock to use, and later the right one */
async function withWrongClock(
  world: World,
  { machine }: TestMember,
  change: () => Promise<void> | void,
): Promise<void> {
  const { site, cluster } = world;
  // A wrong clock that begins or ends in an idle time may leave no trace.
  world.isBusy = true;
  const first = cluster.log.length;
  await world.run(2);
  const fromMs = site.clock.wallMs();
  machine.setSkew(world.pick(world.skews));
  await change();
  const { skewMs } = machine;
  world.tell(`a clock is off by ${skewMs} ms`);
  await world.run(2 + world.prng.below(world.chance(3) ? 40 : 8));
  world.tell("the clock is right");
  machine.setSkew(0);
  const toMs = site.clock.wallMs();
  await change();
  await world.run(2);
  world.isBusy = false;
  const indexes = Array.from({ length: cluster.log.length - first }, (_, i) => first + 1 + i);
  world.episodes.push({ skewMs, fromMs, toMs, indexes });
  await checkReaders(world);
  if (world.chance(3)) await checkGoesOn(world);
}

/** Without anybody's help, bases are taken and expire again. */
async function checkGoesOn(world: World): Promise<void> {
  world.isBusy = true;
  await world.run(RETENTION_SECONDS + NOTICE_SECONDS);
  world.isBusy = false;
  expect(world.secondsSinceBase, "the last base").toBeLessThan(RETENTION_SECONDS / 2 + 3);
  if (isHealthy(world)) expect(world.expiredBases(NOTICE_SECONDS), "expired").toBe(0);
}

/** The WAL drops entries during an outage. The timeline goes on, even after a restart. */
async function gap(world: World): Promise<void> {
  await world.run(NOTICE_SECONDS);
  const timelines = await timelinesOf(world);
  world.tell("outage with a gap");
  world.target.isDown = true;
  world.isBusy = true;
  await world.run(2 + world.prng.below(4));
  world.isBusy = false;
  world.purgeWal();
  if (world.chance(2)) await world.restart();
  world.target.isDown = false;
  await world.run(3);
  if (isHealthy(world)) expect(await timelinesOf(world), "after a gap").toEqual(timelines);
}

async function fillUp(world: World): Promise<void> {
  const { target } = world;
  // The space is used up, or leaves room for a few segments, or others take all that is freed.
  target.quotaBytes = world.pick([target.usedBytes, target.usedBytes + 1500, 0]);
  world.tell(`full at ${target.quotaBytes} bytes`);
  // The WAL's backlog takes a while to reach its bound.
  await world.run(1 + world.prng.below(12));
  if (world.chance(2)) world.purgeWal();
  if (world.chance(2)) await world.restart();
  await world.run(RETENTION_SECONDS + NOTICE_SECONDS);
  const { archiver } = world.leader;
  if (isHealthy(world) && (await timelinesOf(world)).length === 1) {
    expect(world.expiredBases(NOTICE_SECONDS), "expired on a full target").toBe(0);
  }
  if (archiver.lagMs > 12_000) expect(archiver.status.lastError).toContain("the target is full");
  target.quotaBytes = Number.POSITIVE_INFINITY;
  // Retention writes the marker for which it had no room.
  await world.run(RETENTION_SECONDS / 4 + 1);
}

/** The cluster runs on in the middle of a reader's calls. */
async function readDuringRetention(world: World): Promise<void> {
  const { target, site } = world;
  let calls = 0;
  let pause: Promise<void> | undefined;
  const wait = async () => {
    if (--calls === 0) pause = world.run(3 + world.prng.below(world.chance(3) ? 40 : 15));
    await pause;
  };
  const slow: Target = {
    url: target.url,
    create: expect.unreachable,
    remove: expect.unreachable,
    readClock: () => expect.unreachable(),
    close() {},
    read: (name) => wait().then(() => target.read(name)),
    sizeOf: (name) => wait().then(() => target.sizeOf(name)),
    async *list(options) {
      await wait();
      for await (const object of target.list(options)) yield await wait().then(() => object);
    },
  };
  const archive = new Archive({ target: slow, key: site.key, clock: site.clock });
  const timelines = await timelinesOf(world);
  if (!isHealthy(world) || timelines.length !== 1 || world.holdings.restorable.size === 0) return;
  world.tell("read during retention");
  for (let round = 0; round < 2; round++) {
    calls = 1 + world.prng.below(120);
    expect((await verifyArchive({ archive, openReplica })).problems, "verify").toEqual([]);
  }
  calls = 1 + world.prng.below(60);
  for (const { problem } of (await listArchive(archive)).summaries) expect(problem).toBeUndefined();
  calls = 1 + world.prng.below(80);
  const result = await checkRestore(world, { archive, point: somePoint(world) });
  if (result instanceof BackupError) expect(result.code, result.message).toBe("UNRESTORABLE");
  else expect(result.warnings.join(), "restore").not.toContain("is missing");
  await pause;
}

function somePoint(world: World): RestorePoint {
  const revision = Math.max(2, world.cluster.revision - world.prng.below(50));
  const timeMs = world.site.clock.wallMs() - 250 * world.prng.below(6 * RETENTION_SECONDS);
  return world.pick<RestorePoint>([
    { kind: "newest" },
    { kind: "revision", revision },
    { kind: "time", timeMs },
    { kind: "time", timeMs },
  ]);
}

/** A restore that succeeds has the state that was asked for, or warns of the difference. */
async function checkRestore(
  world: World,
  wanted: { archive: Archive; point: RestorePoint; timeline?: string },
) {
  const { point } = wanted;
  const { log } = world.cluster;
  const { ends } = world.holdings;
  const warnings: string[] = [];
  const onWarning = (message: string) => warnings.push(message);
  const restored = await restore({ ...wanted, openReplica, onWarning }).catch(asBackupError);
  if (restored instanceof BackupError) {
    if (point.kind === "time") checkChoices(world, { ...wanted, ...point }, restored);
    return restored;
  }
  const { entries, revision } = restored.replica;
  const what = `${JSON.stringify(point)} gave entry ${entries.length}, with [${warnings}]`;
  const end = ends.get(restored.timeline)!;
  const hasWarned = (pattern: RegExp) => warnings.some((message) => pattern.test(message));
  expect(entries, what).toEqual(log.slice(0, entries.length));
  const next = log.findIndex((entry, i) => i >= entries.length && entry.startsWith("put"));
  let expected = Math.min(end, next < 0 ? log.length : next);
  if (point.kind === "newest") {
    if (!hasWarned(/may have gone on/)) expect(entries.length, what).toBeGreaterThanOrEqual(end);
    return { revision, warnings };
  }
  if (point.kind === "revision") {
    expect(revision, what).toBe(point.revision);
    const later = entries.slice(world.cluster.logAt(revision).length);
    if (later.some(isAuth) && !hasWarned(/as of/)) expect(later.filter(isAuth), what).toEqual([]);
  } else if (isBeyondProof(world, restored.timeline, point.timeMs)) return { revision, warnings };
  else {
    expected = world.indexAt(point.timeMs);
    // The target's clock shows a fast one only to within a second.
    const isFast = world.constantSkewMs > 0 || world.episodes.some(({ skewMs }) => skewMs > 0);
    const earliest = world.indexAt(point.timeMs - (isFast && world.hasTargetClock ? 1_000 : 0));
    expect(revision, what).toBeGreaterThanOrEqual(world.revisionAt(earliest));
    if (revision < world.revisionAt(expected)) expected = earliest;
    expect(entries.length, what).toBeLessThanOrEqual(world.indexAt(point.timeMs));
  }
  if (log.slice(entries.length, expected).some(isAuth)) {
    expect(hasWarned(/lacks|may have changed|may have gone on/), `users: ${what}`).toBe(true);
  }
  return { revision, warnings };
}

/** How much of an episode's entries a timeline has. */
function traceOf(world: World, timeline: string, { indexes }: Episode) {
  const restorable = world.holdings.restorable.get(timeline);
  const { length } = indexes.filter((index) => restorable?.has(index));
  return length === 0 ? "none" : length === indexes.length ? "whole" : "part";
}

/** Once the step has expired or is lost, only the target's clock shows that times are wrong. */
function isBeyondProof(world: World, timeline: string, timeMs: number): boolean {
  if (world.hasTargetClock) return false;
  return world.episodes.some(
    (episode) =>
      traceOf(world, timeline, episode) === "part" &&
      timeMs >= episode.fromMs + Math.min(0, episode.skewMs) - 2_000 &&
      timeMs <= episode.toMs + Math.max(0, episode.skewMs) + 2_000,
  );
}

/** Only a wrong clock makes a time ambiguous, and the right revision is among those named. */
function checkChoices(
  world: World,
  { timeline, timeMs }: { timeline?: string; timeMs: number },
  { message }: BackupError,
): void {
  if (!message.includes("is ambiguous")) return;
  expect(world.episodes.length > 0 || world.constantSkewMs !== 0, message).toBe(true);
  const index = world.indexAt(timeMs);
  if (timeline === undefined || !isHealthy(world) || isBeyondProof(world, timeline, timeMs)) return;
  const restorable = world.holdings.restorable.get(timeline);
  if (!restorable?.has(index)) return;
  const revision = world.revisionAt(index);
  // A window's first base may have been taken well after its last entry.
  const beginsWindow =
    world.site.names(new RegExp(`^windows/${timeline}.*-0+${index}$`)).length > 0;
  const isFirst = index === Math.min(...restorable);
  if (isFirst ? message.includes("before the backup") : beginsWindow) return;
  const about = Number(/by the target's about revision (\d+);/.exec(message)?.[1]);
  if (about > 0) {
    expect(about, message).toBeGreaterThanOrEqual(world.revisionAt(world.indexAt(timeMs - 2_000)));
    expect(about, message).toBeLessThanOrEqual(world.revisionAt(world.indexAt(timeMs + 2_000)));
  }
  const named = /is ambiguous: (?:.* revision ([\d or]+), and)?.* of (\d+) to (\d+)/.exec(message);
  if (named === null) return;
  const isListed = named[1]?.split(" or ").includes(String(revision));
  const isInRange = Number(named[2]) <= revision && revision <= Number(named[3]);
  expect(isListed || isInRange, `${revision} is not named: ${message}`).toBe(true);
}

/** The segments' hints save reads, and hide no step. */
async function checkClockSteps(world: World, timeline: string, shown: (readonly unknown[])[]) {
  const { archive } = world.site;
  const { windows } = await readCatalog(archive, timeline);
  const { clockSteps } = await findClockSteps(windows, { archive, depthOf: () => "all" });
  for (const steps of shown) expect(steps, "clock steps").toEqual(clockSteps);
  const traces = world.episodes.map((episode) => traceOf(world, timeline, episode));
  // What the target has lost, a member with the right clock may have uploaded again.
  const whole = world.episodes.filter(
    ({ fromMs }, i) => traces[i] === "whole" && fromMs > world.alteredMs,
  ).length;
  expect(clockSteps.length, "clock steps").toBeGreaterThanOrEqual(whole);
  if (traces.every((trace) => trace === "none")) expect(clockSteps).toEqual([]);
}

async function checkReaders(world: World): Promise<void> {
  const { archive } = world.site;
  for (const timeline of await timelinesOf(world)) {
    const report = await verifyArchive({ archive, openReplica, timeline }).catch(asBackupError);
    const listing = await listArchive(archive, timeline).catch(asBackupError);
    const restoreTo = (point: RestorePoint) => checkRestore(world, { archive, point, timeline });
    const newest = await restoreTo({ kind: "newest" });
    if (report instanceof BackupError || listing instanceof BackupError) {
      expect([report, listing, newest].map((each) => each instanceof Error)).not.toContain(false);
      continue;
    }
    const { ranges, problems } = report;
    if (isHealthy(world)) expect(problems, "verify of a healthy archive").toEqual([]);
    if (problems.length === 0) {
      await checkClockSteps(world, timeline, [report.clockSteps, listing.clockSteps]);
      expect(newest, "verify passes").toMatchObject({ revision: ranges.at(-1)!.lastRevision });
      const listed = listing.summaries.map(({ first, problem }) => problem ?? first?.revision);
      expect(listed, "list").toEqual(ranges.map(({ firstRevision }) => firstRevision));
    }
    for (const { firstRevision, lastRevision } of ranges) {
      const revision = world.pick([firstRevision, lastRevision]);
      if (revision < 2) continue;
      const result = await restoreTo({ kind: "revision", revision });
      expect(result, "in a range of verify").toMatchObject({ revision });
    }
    for (let i = 0; i < 4; i++) {
      const result = await restoreTo(somePoint(world));
      if (result instanceof BackupError) continue;
      const { revision } = result;
      const range = ranges.find((r) => r.firstRevision <= revision && revision <= r.lastRevision);
      expect(range, `revision ${revision} is outside the ranges of verify`).toBeDefined();
    }
  }
}

/** Once the target works, the leader makes up for every fault, with or without new writes. */
async function checkRecovery(world: World): Promise<void> {
  world.isIdle = true;
  await world.run(2 * NOTICE_SECONDS);
  const { archive } = world.site;
  const { revision } = world.cluster;
  expect(world.leader.archiver.status.revision, "recovery").toBe(revision);
  const results = [];
  for (const timeline of await timelinesOf(world)) {
    const restoreTo = (point: RestorePoint) => checkRestore(world, { archive, point, timeline });
    const newest = await restoreTo({ kind: "newest" });
    // A corrupt last segment might reach beyond the newest base. Until the next one is written, a
    // restore can't know that it doesn't, so it names the revision to ask for.
    const isEndUnknown =
      newest instanceof BackupError &&
      newest.code === "ALTERED" &&
      newest.object === world.site.names(new RegExp(`^${timeline}.*/log/`)).at(-1) &&
      newest.restorableRevision === revision;
    results.push(isEndUnknown ? await restoreTo({ kind: "revision", revision }) : newest);
  }
  expect(results, "recovery").toContainEqual(expect.objectContaining({ revision }));
  await checkReaders(world);
}

/** A copy in a directory, with one folder moved behind a link, reads like the original. */
async function checkLinkedCopy(world: World): Promise<void> {
  const { key, clock, archive: original } = world.site;
  const scratch = scratchDirectory("model");
  const root = join(scratch, "backup");
  for (const [name, bytes] of world.target.objects) {
    fs.mkdirSync(dirname(join(root, name)), { recursive: true });
    fs.writeFileSync(join(root, name), bytes);
  }
  const path = world.pick(world.site.names(/./)).split("/");
  const folder = join(root, ...path.slice(0, 1 + world.prng.below(path.length - 1)));
  fs.renameSync(folder, join(scratch, "moved"));
  fs.symlinkSync(join(scratch, "moved"), folder);
  const copy = new Archive({ target: await openTarget(`file://${root}`), key, clock });
  const verify = (archive: Archive) => verifyArchive({ archive, openReplica });
  expect(await verify(copy), "linked folder").toEqual(await verify(original));
}
