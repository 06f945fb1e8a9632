// What a start and an offline snapshot make of each state of a data directory. The verdicts and
// their messages are in testdata/verdicts.txt; vitest's --update rewrites that file.
import { join } from "node:path";
import { createMemoryEngine, type Engine, type Op } from "@kvorum/backends";
import { createPrng, hexId, MemoryFileSystem, utf8 } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { ConfChangeType, type Entry, encodeConfChange } from "@kvorum/raft";
import { expect, test } from "vitest";
import { encodeHistory, HistoryBuilder } from "../data-dir/history/history.ts";
import { entryOf } from "../data-dir/history/test-support.ts";
import { someOps, tree } from "../data-dir/snapshot/test-support.ts";
import type { StorageError } from "../data-dir/storage-error.ts";
import { type Position, writePosition } from "../data-dir/stores/position.ts";
import { writeHistoryMark } from "../data-dir/wal/history-mark.ts";
import { CONF_STATE } from "../data-dir/wal/test-support.ts";
import { Wal } from "../data-dir/wal/wal.ts";
import { fileEngine } from "../operations/convert/testing/file-engine.ts";
import { withReplayedStore } from "../operations/offline/replayed-store.ts";
import { memberToJson } from "../shared/cluster/cluster-member.ts";
import { closeMember, openMember } from "./open-member.ts";
import { bootOptions } from "./testing/boot-options.ts";

const MEMBER = "/data/member";
const SELF = 1n;
const STRANGER = 2n;
const RECEIVED = "db-00000000000000141";
const lock = async () => ({ release: async () => {} });

interface Log {
  /** The sole member. */
  readonly id?: bigint;
  /** Tells histories apart. */
  readonly proposal?: number;
  readonly last?: number;
}

function memberJson(id: bigint): Uint8Array {
  const peerUrls = ["http://127.0.0.1:1"];
  return utf8(memberToJson({ id, peerUrls, name: "default", isLearner: false, clientUrls: [] }));
}

/** Entry 1 adds the member, and the others are of term 2. */
function entriesOf({ id = SELF, proposal = 7, last = 10 }: Log): Entry[] {
  const change = { id: 0n, type: ConfChangeType.AddNode, nodeId: id, context: memberJson(id) };
  const later = Array.from({ length: last - 1 }, (_, i) =>
    entryOf({ index: i + 2, term: 2, id: i === 1 ? proposal : 0 }),
  );
  return [{ index: 1, term: 1, ...encodeConfChange(change) }, ...later];
}

function historyOf(entries: readonly Entry[], end: Position): Uint8Array {
  const builder = new HistoryBuilder();
  for (const entry of entries) builder.append(entry);
  builder.moveTo(end);
  return encodeHistory(builder.build());
}

/** A data directory in memory. By default its store is at entry 5, and its WAL ends with entry 10. */
class Directory {
  readonly fs = new MemoryFileSystem({ seed: 1 });
  engine: Engine = fileEngine("lmdb", this.fs);
  walDir: string | undefined;
  autoRepair = false;

  async store(
    given: Log &
      Partial<Position> & { name?: string; hasHistory?: boolean; hasKeys?: boolean } = {},
  ): Promise<void> {
    const { name = "db", index = 5, term = 2, id = SELF, hasHistory = true } = given;
    const ops: Op[] = [{ bucket: "members", key: utf8(hexId(id)), value: memberJson(id) }];
    const history = hasHistory ? historyOf(entriesOf(given), { index, term }) : undefined;
    writePosition(
      (bucket, key, value) => ops.push({ bucket, key, value }),
      { index, term },
      history,
    );
    if (given.hasKeys) ops.push(...someOps(createPrng(1), 1).filter((op) => op.bucket === "key"));
    const backend = await this.engine.open({ directory: join(MEMBER, name) });
    await backend.commit(ops);
    await backend.close();
  }

  /** A leader's snapshot at entry 20 that has arrived whole. */
  async received(given: Log = {}): Promise<void> {
    await this.store({ ...given, name: RECEIVED, index: 20, term: 3 });
    await this.fs.makeDirectory(join(MEMBER, "snap"));
    await this.fs.writeFile(join(MEMBER, "snap", `${RECEIVED}.received`), new Uint8Array(0));
  }

  async wal(
    given: Log & { snapshot?: Position; savesHistory?: boolean; directory?: string } = {},
    more?: (wal: Wal) => Promise<void>,
  ): Promise<void> {
    const { id = SELF, snapshot, directory = this.walDir ?? join(MEMBER, "wal") } = given;
    const entries = entriesOf(given);
    const wal = await Wal.create({
      fs: this.fs,
      directory,
      segmentBytes: 8_192,
      metadata: { memberId: id, clusterId: id + 0xc0n },
      initial: { entries, hardState: { term: 2, vote: id, commit: entries.length } },
    });
    if (given.savesHistory) await wal.saveHistory(historyOf(entries, entries.at(-1)!));
    if (snapshot !== undefined) {
      await wal.saveSnapshot({ ...snapshot, confState: { ...CONF_STATE, voters: [id] } });
      const commit = Math.max(snapshot.index, entries.length);
      await wal.append({ term: 3, vote: 0n, commit }, [], { sync: true });
    }
    await more?.(wal);
    await wal.close();
  }

  async flipWalByte(offset: number): Promise<void> {
    const path = join(MEMBER, "wal/0000000000000000-0000000000000000.wal");
    const bytes = await this.fs.readFile(path);
    bytes[offset]! ^= 1;
    await this.fs.writeFile(path, bytes);
  }

  /** Every file with its content, without the zeros at the end of a WAL segment. */
  async files(): Promise<string> {
    const lines: string[] = [];
    for (const path of await tree(this.fs, "/")) {
      const isFile = !(await this.fs.stat(path))!.isDirectory;
      const content = isFile ? (await this.fs.readFile(path)).toString("hex") : "";
      // Opening a data directory adds snap/db, which keeps etcd out.
      if (!/\/snap(\/db.*)?$|kvorum/i.test(path) || path.endsWith(".received"))
        lines.push(`${path} ${content.replace(/(00)+$/, "")}`);
    }
    return lines.join("\n");
  }
}

const LEADERS = { index: 20, term: 3 };
const RESTORED = { index: 1, term: 1 };

const CASES: Record<string, (dir: Directory) => Promise<unknown>[]> = {
  "a store that the WAL continues": (dir) => [dir.store(), dir.wal({ savesHistory: true })],
  "a store without a history": (dir) => [dir.store({ hasHistory: false }), dir.wal()],
  "a store without a WAL": (dir) => [dir.store()],
  "an empty store beside a whole WAL": (dir) => [dir.fs.makeDirectory(`${MEMBER}/db`), dir.wal()],
  "no store beside a whole WAL": (dir) => [dir.wal()],
  "no store beside a whole WAL, with --auto-repair": (dir) => {
    dir.autoRepair = true;
    return [dir.wal()];
  },
  "no store beside the WAL of a restore": (dir) => [dir.wal({ snapshot: RESTORED })],
  "no store after a leader's snapshot": (dir) => [dir.wal({ snapshot: LEADERS })],
  "no store of an engine module after a leader's snapshot": (dir) => {
    dir.engine = fileEngine("own", dir.fs);
    return [dir.wal({ snapshot: LEADERS })];
  },
  "a volatile engine after a leader's snapshot": (dir) => {
    dir.engine = createMemoryEngine();
    return [dir.wal({ snapshot: LEADERS })];
  },
  "an empty store beside one that engine.json doesn't name": (dir) => [
    dir.fs.makeDirectory(`${MEMBER}/db`),
    dir.store({ name: RECEIVED, ...LEADERS }),
    dir.wal({ snapshot: LEADERS }),
  ],
  "a store behind a snapshot that the entries lead to": (dir) => [
    dir.store(),
    dir.wal({ snapshot: { index: 8, term: 2 } }),
  ],
  "a store behind a snapshot that replaced the entries": (dir) => [
    dir.store(),
    dir.wal({ snapshot: { index: 8, term: 3 } }),
  ],
  "a store behind a leader's snapshot that is gone": (dir) => [
    dir.store(),
    dir.wal({ snapshot: LEADERS }, (wal) =>
      wal.append(undefined, [entryOf({ index: 21, term: 3 })], { sync: true }),
    ),
  ],
  "a leader's snapshot that was not installed": (dir) => [
    dir.store(),
    dir.received(),
    dir.wal({ snapshot: LEADERS }, (wal) =>
      wal.append(undefined, [entryOf({ index: 21, term: 3 })], { sync: true }),
    ),
  ],
  "a leader's snapshot beside an empty store": (dir) => [
    dir.fs.makeDirectory(`${MEMBER}/db`),
    dir.received(),
    dir.wal({ snapshot: LEADERS }),
  ],
  "a leader's snapshot that the WAL doesn't record": (dir) => [
    dir.store(),
    dir.received(),
    dir.wal(),
  ],
  "a leader's snapshot of another history": (dir) => [
    dir.store(),
    dir.received({ proposal: 8 }),
    dir.wal({ snapshot: LEADERS, savesHistory: true }),
  ],
  "a store of another history than the WAL has saved": (dir) => [
    dir.store({ proposal: 8 }),
    dir.wal({ savesHistory: true }),
  ],
  "a store of another history than the WAL's entries": (dir) => [
    dir.store({ proposal: 8 }),
    dir.wal(),
  ],
  "a store without a history, beside a WAL whose store had one": (dir) => [
    dir.store({ hasHistory: false }),
    dir.wal().then(() => writeHistoryMark(dir.fs, `${MEMBER}/wal`)),
  ],
  "the WAL of another cluster": (dir) => [
    dir.store({ hasHistory: false }),
    dir.wal({ id: STRANGER }),
  ],
  "the shorter WAL of another cluster": (dir) => {
    dir.walDir = "/wal";
    return [dir.store({ hasHistory: false }), dir.wal({ id: STRANGER, last: 4 })];
  },
  "a restored store with its WAL, and another in --wal-dir": (dir) => {
    dir.walDir = "/wal";
    // The simulated file system gives all directories one time, as if they were the same.
    const stat = dir.fs.stat.bind(dir.fs);
    dir.fs.stat = (path) =>
      stat(path).then((found) => found && { ...found, modifiedMs: path.length });
    const own = { directory: `${MEMBER}/wal`, snapshot: RESTORED, last: 1 };
    return [dir.store(RESTORED), dir.wal(own).then(() => dir.wal())];
  },
  "a restored store with the --wal-dir from before": (dir) => {
    dir.walDir = "/wal";
    return [dir.store({ ...RESTORED, hasKeys: true }), dir.wal()];
  },
  "a WAL that ends before the store": (dir) => [dir.store(), dir.wal({ last: 4 })],
  "a WAL in --wal-dir that ends before the store": (dir) => {
    dir.walDir = "/wal";
    return [dir.store(), dir.wal({ last: 4 })];
  },
  "a WAL with a corrupt record": (dir) => [dir.store(), dir.wal().then(() => dir.flipWalByte(340))],
  "a WAL that lacks entries": (dir) => [
    dir.store(),
    dir.wal({}, async (wal) => {
      await wal.saveSnapshot({ index: 12, term: 2, confState: CONF_STATE });
      await wal.append(undefined, [entryOf({ index: 13, term: 2 })], { sync: true });
    }),
  ],
};

async function start({ fs, engine, walDir, autoRepair }: Directory): Promise<string> {
  const place = { fs, engine, dataDir: "/data", walDir, lockDirectory: lock };
  const parts = await openMember(bootOptions({ ...place, autoRepair, walSegmentBytes: 8_192 }));
  const { position, log } = parts.disk;
  const last = log.entries.at(-1)?.index ?? log.compacted.index;
  await closeMember(parts);
  const stores = (await fs.list(MEMBER)).filter((name) => name.startsWith("db"));
  return `opens ${stores} at entry ${position.index}; the WAL ends with entry ${last}`;
}

function snapshot({ fs, engine, walDir }: Directory): Promise<string> {
  const losses: StorageError[] = [];
  const onLoss = (error: StorageError) => void losses.push(error);
  const place = { fs, dataDir: "/data", walDir, lock, loadEngine: async () => engine };
  return withReplayedStore({ ...place, clock: nodeClock, onLoss }, async ({ index, commit }) => {
    const saved = `has entry ${index}, committed up to ${commit}`;
    const [loss] = losses;
    return loss === undefined ? saved : `${saved}, if this loss is accepted: ${shown(loss)}`;
  });
}

function shown({ code, isStoreLost, message }: StorageError): string {
  return `${code}${isStoreLost ? ", store lost" : ""}: ${message}`;
}

test("each state of a data directory has its verdict", async () => {
  const lines: string[] = [];
  for (const [name, build] of Object.entries(CASES)) {
    lines.push(`# ${name}`);
    for (const action of [start, snapshot]) {
      const dir = new Directory();
      await dir.fs.makeDirectory(MEMBER);
      await Promise.all(build(dir));
      const engineFile = JSON.stringify({ engine: dir.engine.name, version: 1 });
      await dir.fs.writeFile(`${MEMBER}/engine.json`, utf8(engineFile));
      const before = await dir.files();
      const verdict = await action(dir).catch(async (error: StorageError) => {
        const isChanged = (await dir.files()) !== before;
        return `refuses${isChanged ? " after a change" : ""}: ${shown(error)}`;
      });
      lines.push(`${action.name} ${verdict}`);
    }
    lines.push("");
  }
  await expect(lines.join("\n")).toMatchFileSnapshot("testdata/verdicts.txt");
});
