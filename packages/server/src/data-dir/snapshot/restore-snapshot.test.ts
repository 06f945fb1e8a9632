import type { Engine } from "@kvorum/backends";
import { BackendError, createMemoryEngine } from "@kvorum/backends";
import { createPrng, hexId, MemoryFileSystem } from "@kvorum/base";
import { encodeRevisionKey } from "@kvorum/mvcc";
import { decodeConfChange } from "@kvorum/raft";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { openDataDir } from "../data-dir.ts";
import { decodeMembership } from "../snap-files/membership-json.ts";
import { readSnap } from "../snap-files/snap-store.ts";
import { readValidSnapshots, readWal } from "../wal/read-wal.ts";
import type { RestoreOptions } from "./restore-options.ts";
import { restoreSnapshot } from "./restore-snapshot.ts";
import { saveSnapshot } from "./save-snapshot.ts";
import { collect, dump, lastingEngine, openFilled, someOps, tree } from "./test-support.ts";

const FILE = "/saved.snap";
const ops = [
  ...someOps(createPrng(3), 500),
  { bucket: "members", key: Buffer.from("1"), value: Buffer.from("old") },
  { bucket: "members_removed", key: Buffer.from("2"), value: Buffer.from("removed") },
  { bucket: "meta", key: Buffer.from("term"), value: Buffer.alloc(8, 9) },
] as const;

let fs: MemoryFileSystem;
let options: RestoreOptions;

/** The memory disk knows stores by their path, and a restored one is moved. */
function movableEngine(): Engine {
  const engine = lastingEngine();
  return {
    ...engine,
    open: ({ directory }) => engine.open({ directory: directory.replace("/restoring/", "/") }),
  };
}

beforeEach(async () => {
  fs = new MemoryFileSystem({ seed: 1 });
  const backend = await openFilled(lastingEngine(), ops);
  await fs.writeFile(FILE, await collect(await saveSnapshot(await backend.view())));
  options = {
    fs,
    file: FILE,
    engine: movableEngine(),
    name: "b",
    dataDir: "/data",
    initialCluster: "a=http://127.0.0.1:22480,b=http://127.0.0.1:22470",
    initialClusterToken: "tok",
    initialAdvertisePeerUrls: ["http://127.0.0.1:22470"],
    skipHashCheck: false,
    bumpRevision: 0,
    markCompacted: false,
    lock: async () => ({ release: async () => {} }),
  };
});

const A = "4f9d793242f37f64";
const B = "f42ab8689210ccf5";
const SEGMENT = "0000000000000000-0000000000000000.wal";

async function contentOf(engine: Engine): Promise<string[]> {
  const backend = await engine.open({ directory: "/data/member/db" });
  const lines = await dump(await backend.view());
  await backend.close();
  return lines;
}

test.each([
  ["meta", "storageVersion"],
  ["cluster", "clusterVersion"],
] as const)("the snapshot of a newer etcd is refused by its %s/%s", async (bucket, name) => {
  const restoreAt = async (version: string) => {
    const record = { bucket, key: Buffer.from(name), value: Buffer.from(version) };
    const backend = await openFilled(lastingEngine(), [record]);
    await fs.writeFile(FILE, await collect(await saveSnapshot(await backend.view())));
    return restoreSnapshot(options);
  };
  for (const version of ["3.8.0", "3.10.0", "4.0.0"])
    await expect(restoreAt(version)).rejects.toThrow(`etcd "${version}", but`);
  await expect(restoreAt("3.8.0")).rejects.toThrow("etcdctl downgrade enable 3.7");
  expect(await fs.stat("/data")).toBeUndefined();
  await restoreAt("3.7.0");
});

describe("a restored data dir", () => {
  test("holds the files of a member", async () => {
    const report = await restoreSnapshot(options);
    expect(report.latestRevision).toBe(501);
    expect(hexId(report.cluster.self)).toBe(B);
    expect(hexId(report.cluster.id)).toBe("a46e87074b3dfe25");
    expect(await tree(fs, "/data")).toEqual([
      "/data/member",
      "/data/member/db",
      "/data/member/engine.json",
      "/data/member/snap",
      "/data/member/snap/0000000000000001-0000000000000002.snap",
      "/data/member/snap/db",
      "/data/member/wal",
      `/data/member/wal/${SEGMENT}`,
    ]);
    const identity = JSON.parse((await fs.readFile("/data/member/engine.json")).toString());
    expect(identity).toEqual({ engine: "memory", version: 1 });
  });

  test("holds the snapshot's content under the new members and position", async () => {
    await restoreSnapshot(options);
    const source = await openFilled(lastingEngine(), ops);
    const hex = (text: string) => Buffer.from(text).toString("hex");
    const json = (id: string, url: string, name: string) =>
      hex(`{"id":${BigInt(`0x${id}`)},"peerURLs":["${url}"],"name":"${name}"}`);
    const wanted = (await dump(await source.view())).filter(
      (line) => !/^members/.test(line) && !line.startsWith(`meta ${hex("term")} `),
    );
    wanted.push(
      `members ${hex(A)} ${json(A, "http://127.0.0.1:22480", "a")}`,
      `members ${hex(B)} ${json(B, "http://127.0.0.1:22470", "b")}`,
      `meta ${hex("consistent_index")} 0000000000000002`,
      `meta ${hex("term")} 0000000000000001`,
    );
    expect((await contentOf(options.engine)).sort()).toEqual(wanted.sort());
  });

  test("has a log with one committed conf change a member, and a snapshot of it", async () => {
    await restoreSnapshot({ ...options, walDir: "/elsewhere/log" });
    const directory = "/elsewhere/log";
    expect(await fs.stat("/data/member/wal")).toBeUndefined();
    const content = await readWal({ fs, directory, snapshot: { index: 0, term: 0 } });
    expect(hexId(content.metadata.memberId)).toBe(B);
    expect(hexId(content.metadata.clusterId)).toBe("a46e87074b3dfe25");
    expect(content.hardState).toEqual({ term: 1, vote: BigInt(`0x${A}`), commit: 2 });
    expect(content.entries.map(({ term, index }) => [term, index])).toEqual([
      [1, 1],
      [1, 2],
    ]);
    const changes = content.entries.map((entry) => decodeConfChange(entry.type, entry.data));
    expect(changes).toMatchObject([
      { type: 0, nodeId: BigInt(`0x${A}`) },
      { type: 0, nodeId: BigInt(`0x${B}`) },
    ]);
    const snapshots = await readValidSnapshots(fs, directory);
    const voters = [BigInt(`0x${A}`), BigInt(`0x${B}`)];
    expect(snapshots.at(-1)).toMatchObject({ index: 2, term: 1, confState: { voters } });
    const snap = await readSnap(fs, "/data/member/snap/0000000000000001-0000000000000002.snap");
    expect(snap.metadata).toMatchObject({ index: 2, term: 1, confState: { voters } });
    expect(decodeMembership(snap.data).members.map((member) => member.name)).toEqual(["a", "b"]);
  });

  test("has its revision raised and marked as compacted", async () => {
    await restoreSnapshot({ ...options, bumpRevision: 1_000, markCompacted: true });
    const lines = await contentOf(options.engine);
    const revision = encodeRevisionKey(1_501, 0).toString("hex");
    expect(lines).toContain(`key ${revision} `);
    const key = Buffer.from("scheduledCompactRev").toString("hex");
    expect(lines).toContain(`meta ${key} ${revision}`);
  });

  test("is in its place after a power loss", async () => {
    await restoreSnapshot(options);
    expect(await fs.crash("drop").list("/data")).toEqual(["member"]);
  });

  test.each(["/data/member/wal", "/data/log", "/disk/wal/"])(
    "has its log in %s",
    async (walDir) => {
      await restoreSnapshot({ ...options, walDir });
      expect(await fs.list(walDir)).toContain(SEGMENT);
      expect(await fs.list("/data")).not.toContain("restoring");
    },
  );

  test("is left alone by a restore that was checking its snapshot meanwhile", async () => {
    const open = fs.open.bind(fs);
    vi.spyOn(fs, "open").mockImplementationOnce(async (path, mode) => {
      await restoreSnapshot({ ...options, walDir: "/wal" });
      return open(path, mode);
    });
    const late = restoreSnapshot({ ...options, walDir: "/wal" });
    await expect(late).rejects.toMatchObject({ code: "EXISTS" });
    expect(await fs.list("/wal")).toContain(SEGMENT);
  });

  test("does not take a log along that has appeared while it failed", async () => {
    const open = options.engine.open;
    options.engine.open = async (place) => {
      await fs.makeDirectory("/wal/of-another");
      await open(place);
      throw new Error("failed");
    };
    await expect(restoreSnapshot({ ...options, walDir: "/wal" })).rejects.toThrow("failed");
    expect(await fs.list("/wal")).toEqual(["of-another"]);
  });

  test("may be an empty directory before", async () => {
    await fs.makeDirectory("/data");
    await restoreSnapshot(options);
    expect(await fs.list("/data")).toEqual(["member"]);
  });
});

describe("refusals, with etcdutl's texts, that change nothing", () => {
  test.each<[string, Partial<RestoreOptions>, string, string | RegExp]>([
    [
      "a bump alone",
      { bumpRevision: 1 },
      "INVALID",
      "--mark-compacted required if --revision-bump > 0",
    ],
    ["a mark alone", { markCompacted: true }, "INVALID", /^--mark-compacted required/],
    [
      "a stranger's name",
      { name: "c" },
      "INVALID",
      `couldn't find local name "c" in the initial cluster configuration`,
    ],
    [
      "other URLs",
      { initialAdvertisePeerUrls: ["http://127.0.0.1:1"] },
      "INVALID",
      /^--initial-cluster has b=http:\/\/127.0.0.1:22470 but missing from --initial-advertise/,
    ],
    [
      "one URL twice",
      { initialCluster: "a=http://127.0.0.1:22470,b=http://127.0.0.1:22470" },
      "INVALID",
      /^initial cluster a=.* has duplicate url$/,
    ],
    [
      "a URL without a port",
      { initialCluster: "b=http://localhost" },
      "INVALID",
      'URL address does not have the form "host:port": http://localhost',
    ],
    [
      "an engine without a disk",
      { engine: createMemoryEngine() },
      "INVALID",
      /^the storage engine "memory" keeps nothing on the disk/,
    ],
    ["a log where it builds", { walDir: "/data/restoring/log" }, "INVALID", /would be removed/],
    ["a log in the store", { walDir: "/data/member/db/log" }, "INVALID", /would be removed/],
    ["a file that is not there", { file: "/none" }, "IO", /^cannot open the snapshot \/none/],
  ])("%s", async (_, change, code, message) => {
    const before = await tree(fs, "");
    const restoring = restoreSnapshot({ ...options, ...change });
    await expect(restoring).rejects.toMatchObject({
      code,
      message: typeof message === "string" ? message : expect.stringMatching(message),
    });
    expect(await tree(fs, "")).toEqual(before);
  });

  test("places that are taken", async () => {
    await fs.makeDirectory("/log/other");
    await expect(restoreSnapshot({ ...options, walDir: "/log" })).rejects.toMatchObject({
      code: "EXISTS",
      message: 'wal-dir "/log" exists',
    });
    await fs.makeDirectory("/data/other");
    await expect(restoreSnapshot(options)).rejects.toMatchObject({
      code: "EXISTS",
      message: 'data-dir "/data" not empty or could not be read',
    });
  });

  test("a revision that can't be counted on, by a bump or in the snapshot", async () => {
    const bump = { bumpRevision: Number.MAX_SAFE_INTEGER, markCompacted: true };
    await expect(restoreSnapshot({ ...options, ...bump })).rejects.toThrow("only up to");
    const far = {
      bucket: "key",
      key: encodeRevisionKey(2 ** 60, 0),
      value: Buffer.alloc(0),
    } as const;
    const backend = await openFilled(lastingEngine(), [far]);
    await fs.writeFile(FILE, await collect(await saveSnapshot(await backend.view())));
    const restoring = restoreSnapshot({ ...options, engine: movableEngine() });
    await expect(restoring).rejects.toThrow("would be at revision 1152921504606847000");
    expect(await fs.list("/data")).toEqual([]);
  });

  test("a missing or wrong hash, unless it shall not be looked at", async () => {
    const bytes = await fs.readFile(FILE);
    await fs.writeFile(FILE, bytes.subarray(0, -32));
    await expect(restoreSnapshot(options)).rejects.toThrow(
      "snapshot missing hash but --skip-hash-check=false",
    );
    await fs.writeFile(FILE, bytes.fill(0, bytes.length - 32));
    await expect(restoreSnapshot(options)).rejects.toThrow(/^expected sha256 \[0 0 /);
    expect(await fs.stat("/data")).toBeUndefined();
    await restoreSnapshot({ ...options, skipHashCheck: true });
    expect(await contentOf(options.engine)).not.toEqual([]);
  });
});

describe("a restore that fails half-way", () => {
  test.each([
    ["engine.json", "write"],
    ["0.tmp", "write"],
    ["0.tmp", "rename"],
    [".snap", "write"],
    ["member", "rename"],
  ] as const)(
    "at %s (%s) leaves nothing that a member would start from",
    async (pathPart, operation) => {
      // Opening the snapshot itself reads only.
      fs.inject({ operation, code: "ENOSPC", pathPart, times: 1 });
      const restoring = restoreSnapshot({ ...options, walDir: "/log" });
      await expect(restoring).rejects.toMatchObject({ code: "NO_SPACE" });
      expect(await fs.list("/data")).toEqual([]);
      expect(await fs.stat("/log")).toBeUndefined();
      await restoreSnapshot({ ...options, walDir: "/log" });
    },
  );

  test("leaves fresh volumes as they were, and they count as empty", async () => {
    for (const volume of ["/data", "/log"]) await fs.makeDirectory(`${volume}/lost+found`);
    fs.inject({ operation: "write", code: "ENOSPC", pathPart: ".snap" });
    await expect(restoreSnapshot({ ...options, walDir: "/log" })).rejects.toThrow("no space");
    expect(await fs.list("/log")).toEqual(["lost+found"]);
    await restoreSnapshot({ ...options, walDir: "/log" });
    expect(await fs.list("/log")).toEqual([SEGMENT, "lost+found"]);
    expect(await fs.list("/data")).toEqual(["lost+found", "member"]);
  });

  test("leaves what another restore holds", async () => {
    const lock = () => Promise.reject(new BackendError("LOCKED", "in use"));
    await expect(restoreSnapshot({ ...options, lock })).rejects.toThrow("in use");
    expect(await fs.list("/data")).toEqual(["restoring"]);
  });

  test("leaves nothing of its own when another one holds its --wal-dir", async () => {
    const lock = async (directory: string) => {
      if (directory.startsWith("/log")) throw new BackendError("LOCKED", "in use");
      return { release: async () => {} };
    };
    await expect(restoreSnapshot({ ...options, lock, walDir: "/log" })).rejects.toThrow(
      "/log: another process uses this log; stop it, or give another --wal-dir",
    );
    expect(await fs.list("/data")).toEqual([]);
  });

  test("leaves the log with a store that is in its place", async () => {
    const remove = fs.remove.bind(fs);
    vi.spyOn(fs, "remove").mockImplementation(async (path, how) => {
      if (path === "/data/restoring") throw new Error("failed");
      await remove(path, how);
    });
    await expect(restoreSnapshot({ ...options, walDir: "/log" })).rejects.toThrow("failed");
    expect(await fs.list("/log")).toContain(SEGMENT);
  });
});

describe("a restore that was cut off", () => {
  const REMEDY = "if none runs, remove /data/restoring and restore again";
  const start = () => openDataDir({ fs, dataDir: "/data", engine: "memory", lock: options.lock });

  beforeEach(async () => {
    let left: MemoryFileSystem | undefined;
    const onProgress = () => {
      left ??= fs.crash("drop");
      throw new Error("killed");
    };
    await expect(restoreSnapshot({ ...options, onProgress })).rejects.toThrow();
    fs = left!;
    options = { ...options, fs };
  });

  test("keeps a member from starting with nothing", async () => {
    const before = await tree(fs, "");
    await expect(start()).rejects.toMatchObject({
      code: "EXISTS",
      message: expect.stringContaining(REMEDY),
    });
    expect(await tree(fs, "")).toEqual(before);
    await fs.remove("/data/restoring", { recursive: true });
    expect((await start()).hasWal).toBe(false);
  });

  test("is named by the next restore", async () => {
    await expect(restoreSnapshot(options)).rejects.toThrow(
      new RegExp(`^data-dir "/data" not empty or could not be read: .*${REMEDY}$`),
    );
  });

  test("stops no member that has its data beside it", async () => {
    await fs.makeDirectory("/data/member");
    await fs.writeFile("/data/member/engine.json", Buffer.from('{"engine":"memory","version":1}'));
    expect((await start()).memberDirectory).toBe("/data/member");
  });
});
