import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import { join } from "node:path";
import { nodeFileSystem } from "@kvorum/base/node";
import { Client, op } from "@kvorum/client";
import { beforeAll, describe, expect, test } from "vitest";
import { dataDirPaths } from "../../packages/server/src/data-dir/data-dir-paths.ts";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { rewriteWal } from "../../packages/server/src/data-dir/wal/rewrite-wal.ts";
import { MemberWal } from "../../packages/server/src/operations/repair/member-wal.ts";
import { launchKvorum, startKvorum } from "../support/processes.ts";
import { SoleMember } from "../support/salvage.ts";
import { deleteStore, flipValue, rollBackStore, storeOf } from "../support/store-damage.ts";
import { takenInTurn } from "../support/turns.ts";

/** Each kind of damage on a sole member with a purged WAL, and an operator who does as advised. */

useSmallSegments();

const KEYS = 600;
const PER_REVISION = 10;
const keyOf = (n: number) => `k/${String(n).padStart(5, "0")}`;
const valueFor = (n: number) =>
  createHash("shake256", { outputLength: 400 }).update(`${n}`).digest();
const revisionOf = (n: number) => 2 + Math.floor(n / PER_REVISION);
/** The keys that the store has in its older copy, that the WAL lacks, and that the backup has. */
const [OLDER, PURGED, BACKED_UP] = [400, 500, 550];
const PAGE_BYTES = 4_096;

async function write({ kv }: Client, from: number, to: number): Promise<void> {
  for (let first = from; first < to; first += PER_REVISION) {
    const keys = Array.from({ length: PER_REVISION }, (_, i) => first + i);
    await kv.txn({ success: keys.map((n) => op.put(keyOf(n), valueFor(n))) });
  }
}

async function seed(member: SoleMember): Promise<void> {
  const options = { flags: { "snapshot-count": 2 } };
  await member.with((client) => write(client, 0, OLDER), options);
  member.copyTo("older");
  await member.with((client) => write(client, OLDER, PURGED), options);
  const dataDir = dataDirPaths(member.dataDir);
  const { base: start, snapshots } = await MemberWal.read({ fs: nodeFileSystem, dataDir });
  const directory = dataDir.walDirectory;
  await rewriteWal({ fs: nodeFileSystem, directory, start, snapshot: snapshots.at(-1)! });
  member.copyTo("older-in-wal");
  await member.with(async (client) => {
    await write(client, PURGED, BACKED_UP);
    await member.saveSnapshot(client, "backup.db");
    await write(client, BACKED_UP, KEYS);
  });
  member.copyTo("seed");
}

const filesIn = (path: string) =>
  fs
    .readdirSync(path)
    .sort()
    .map((name) => join(path, name));

/** Every place with the middle of a key's value, or of the next one that is stored in one piece. */
function placesOf(directory: string, n: number): { file: string; page: number }[] {
  const files = filesIn(directory).filter((file) => fs.statSync(file).isFile());
  const places = files.flatMap((file) => {
    const [bytes, needle, found] = [fs.readFileSync(file), valueFor(n).subarray(190, 206), []];
    const pages: number[] = found;
    for (let at = bytes.indexOf(needle); at >= 0; at = bytes.indexOf(needle, at + 1))
      pages.push(at - (at % PAGE_BYTES));
    return pages.map((page) => ({ file, page }));
  });
  return places.length > 0 ? places : placesOf(directory, n + 1);
}

function patch(file: string, at: number, bytes: Buffer): void {
  const descriptor = fs.openSync(file, "r+");
  fs.writeSync(descriptor, bytes, 0, bytes.length, at);
  fs.closeSync(descriptor);
}

const places = ({ dataDir }: SoleMember, n = 200) => placesOf(storeOf(dataDir), n);
const inMember = ({ dataDir }: SoleMember, name: string) => join(dataDir, "member", name);

const DAMAGE: Record<string, (member: SoleMember) => void> = {
  value: ({ dataDir }) => flipValue(dataDir, valueFor(200).subarray(190, 206)),
  page(member) {
    for (const { file, page } of places(member)) patch(file, page, Buffer.alloc(PAGE_BYTES));
  },
  head: (member) => patch(places(member)[0]!.file, 0, Buffer.alloc(2 * PAGE_BYTES)),
  truncate: (member) => fs.truncateSync(places(member)[0]!.file, places(member)[0]!.page),
  "zero-length": (member) => fs.truncateSync(places(member)[0]!.file, 0),
  delete: ({ dataDir }) => deleteStore(dataDir),
  older: (member) => rollBackStore(member.dataDir, storeOf(member.path("older"))),
  "lost-write"(member) {
    for (const { file, page } of places(member, PURGED + 20)) {
      const earlier = file.replace(member.dataDir, member.path("older-in-wal"));
      const bytes = Buffer.alloc(PAGE_BYTES);
      if (fs.existsSync(earlier)) fs.readFileSync(earlier).subarray(page).copy(bytes);
      patch(file, page, bytes);
    }
  },
  "older-in-wal": (member) => rollBackStore(member.dataDir, storeOf(member.path("older-in-wal"))),
  "wal-last"(member) {
    const [{ file, page }] = placesOf(inMember(member, "wal"), PURGED + 20) as [
      ReturnType<typeof places>[0],
    ];
    patch(file, page + 100, Buffer.from("not what was written"));
  },
  "wal-old": (member) =>
    fs.writeFileSync(inMember(member, "wal/0000000000000000-0000000000000000.wal"), "corrupt"),
  snap(member) {
    const file = filesIn(inMember(member, "snap")).findLast((name) => name.endsWith(".snap"))!;
    patch(file, fs.statSync(file).size >> 1, Buffer.from("?!"));
  },
  "engine-json": (member) => fs.truncateSync(inMember(member, "engine.json"), 0),
};

interface Start {
  /** The error, if the member doesn't serve. */
  readonly advice?: string;
  readonly values?: Record<string, string>;
}

/** Starts the member in this process. */
const startHere = (member: SoleMember): Promise<Start> =>
  member.values().then(
    (values) => ({ values }),
    (error: Error) => ({ advice: error.message }),
  );

/** As `startHere`, for a store on which the engine's library may end the process by a signal. */
async function startApart({ engine, dataDir }: SoleMember): Promise<Start> {
  for (let restarts = 0; ; restarts++) {
    const server = await launchKvorum(engine, { dataDir, args: ["--auto-repair"] });
    const [served] = await Promise.allSettled([server.serving()]);
    await server.stop();
    if (server.process.signalCode !== null && restarts < 3) continue;
    return served.status === "fulfilled" ? {} : { advice: server.log().replaceAll('\\"', '"') };
  }
}

/** Starts the member, and does what its errors say, until it serves. Keeps the last report. */
async function followAdvice(member: SoleMember, start: typeof startHere) {
  let report = "";
  for (let starts = 0; starts < 2; starts++) {
    const { advice, values } = await (starts === 0 ? start : startHere)(member);
    if (values !== undefined) return { report, values };
    if (advice === undefined) break;
    if (advice.includes('it should be {"engine":"NAME"')) {
      const file = JSON.stringify({ engine: member.engine, version: 1 });
      fs.writeFileSync(inMember(member, "engine.json"), file);
      continue;
    }
    expect(advice).toContain("kvorumutl accept");
    let { code, out, err } = await member.accept();
    if (code !== 0) {
      expect(err).toMatch(/give --force|nothing of the store can be read.*Give --from a snapshot/);
      const flags = err.includes("give --force")
        ? ["--force"]
        : ["--from", member.path("backup.db")];
      ({ code, out, err } = await member.accept(...flags));
    }
    expect({ code, err }).toEqual({ code: 0, err: "" });
    report = out;
  }
  return { report, values: await member.values() };
}

/** Whether the report tells of the loss of this key. */
function isReported(report: string, n: number): boolean {
  if (report.includes(`"${keyOf(n)}"`)) return true;
  if (/The writes of the entries/.test(report) && n >= OLDER && n < PURGED) return true;
  const ranges = [...report.matchAll(/^ {2}revisions? (from )?(\d+)(?: to (\d+))?/gm)];
  return (
    report.includes("were in:\n  possibly any") ||
    ranges.some(([, isOpen, first, last = first]) => {
      return (
        Number(first) <= revisionOf(n) && (isOpen !== undefined || revisionOf(n) <= Number(last))
      );
    })
  );
}

/** How many keys a kind may cost. A page may hit two of LevelDB's blocks, and a file be a table. */
const BLOCK_KEYS = 80;
const LOST_MAX: Record<string, number> = {
  value: 1,
  page: 2 * BLOCK_KEYS,
  head: BLOCK_KEYS,
  "lost-write": BLOCK_KEYS,
  older: PURGED - OLDER,
  // If the member has committed before the older files came, SQLite writes its newest applied index
  // into them when it closes. The salvage then applies none of the WAL's entries again.
  "older under a running sqlite": KEYS - OLDER,
  truncate: PURGED,
  "zero-length": OLDER,
};

async function expectWayBack(member: SoleMember, kind: string, start = startHere): Promise<void> {
  const { report, values } = await followAdvice(member, start);
  const all = Array.from({ length: KEYS }, (_, n) => n);
  const lost = all.filter((n) => values[keyOf(n)] !== valueFor(n).toString("latin1"));
  expect(Object.keys(values)).toHaveLength(KEYS - lost.length);
  expect(
    lost.filter((n) => !isReported(report, n)),
    report,
  ).toEqual([]);
  expect(lost.length, report).toBeLessThanOrEqual(LOST_MAX[kind] ?? 0);
}

describe.each(takenInTurn(["lmdb", "leveldb", "sqlite"]))("%s", (engine) => {
  const member = new SoleMember(engine);
  beforeAll(() => seed(member));

  test.each(Object.keys(DAMAGE))("%s, while it is stopped", async (kind) => {
    member.resetTo("seed");
    DAMAGE[kind]!(member);
    await expectWayBack(member, kind);
  });

  const whileRunning = ["value", "page", "truncate", "delete", "older"];
  test.each(whileRunning)("%s, while it runs", async (kind) => {
    member.resetTo("seed");
    // A process, since the engine's library may end it with a signal.
    const server = await startKvorum(engine, { dataDir: member.dataDir });
    if (kind !== "older") DAMAGE[kind]!(member);
    else execFileSync("cp", ["-R", `${storeOf(member.path("older"))}/.`, storeOf(member.dataDir)]);
    const client = new Client({ endpoints: [server.endpoint] });
    await Promise.race([server.exited, Promise.allSettled([client.maintenance.hashKv(0)])]);
    await client.close();
    await server.stop();
    const isMixed = kind === "older" && engine === "sqlite";
    await expectWayBack(member, isMixed ? "older under a running sqlite" : kind, startApart);
  });
});
