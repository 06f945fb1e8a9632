import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import { copyDirectory } from "../support/copy-directory.ts";
import { onceEach } from "../support/once-each.ts";
import { launchKvorum, type ServerProcess, startKvorum } from "../support/processes.ts";
import { kv, put, Rpc, range } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";
import { takenInTurn } from "../support/turns.ts";

/** Starts that can't succeed say why and change nothing; others are not disturbed. */

const KVORUM = fileURLToPath(new URL("../../packages/server/bin/kvorum.js", import.meta.url));
const KVORUMCTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumctl.js", import.meta.url));
const SECTOR_BYTES = 512;

function runToEnd(
  args: readonly string[],
  command = KVORUM,
): Promise<{ code: number | null; stderr: string }> {
  const child = spawnProgram(command, args, { stdio: ["ignore", "ignore", "pipe"] });
  let stderr = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    stderr += text;
  });
  return new Promise((resolve) => child.once("close", (code) => resolve({ code, stderr })));
}

/** Starts a node that is expected to refuse; resolves with its last words. */
async function refusal(engine: string, dataDir: string, port?: number): Promise<string> {
  const node = await launchKvorum(engine, { dataDir, ...(port === undefined ? {} : { port }) });
  try {
    expect(await node.exited).toBe(1);
    return node.log();
  } finally {
    await node.stop("SIGKILL");
  }
}

async function write(node: ServerProcess, key: string, value: string): Promise<void> {
  const rpc = new Rpc(node.endpoint);
  await rpc.call(kv.put, put({ key: Buffer.from(key), value: Buffer.from(value) }));
  rpc.close();
}

async function read(node: ServerProcess, key: string): Promise<string | undefined> {
  const rpc = new Rpc(node.endpoint);
  const { kvs } = await rpc.call(kv.range, range({ key: Buffer.from(key) }));
  rpc.close();
  return kvs[0] === undefined ? undefined : String(kvs[0].value);
}

/** Writes the beginning of a segment back, which has all records of these tests. */
function writeHead(segment: string, bytes: Buffer): void {
  writeFileSync(segment, bytes.subarray(0, 1_000_000), { flag: "r+" });
}

function segmentOf(dataDir: string): string {
  const directory = join(dataDir, "member", "wal");
  const name = readdirSync(directory).find((file) => file.endsWith(".wal"));
  return join(directory, name!);
}

const VALUE = "x".repeat(4 * SECTOR_BYTES);

const original = onceEach(async (engine: string) => {
  const node = await startKvorum(engine);
  await expect.poll(() => clusterVersionOf(node)).not.toBe("not_decided");
  for (let i = 0; i < 20; i++) await write(node, `k${i}`, VALUE);
  await node.stop();
  return node.dataDir;
});

/** The data directory of a stopped member with the keys k0 to k19. */
async function filled(engine: string): Promise<string> {
  const dataDir = join(scratchDirectory("filled"), "data");
  copyDirectory(await original(engine), dataDir);
  return dataDir;
}

describe("arguments", () => {
  test.each([
    [["--nope"], 2, "flag provided but not defined: -nope"],
    [["--listen-client-urls", "nonsense"], 2, "URL scheme must be http, https, unix, or unixs"],
    [["--election-timeout", "10"], 1, "election-timeout"],
    [["--config-file", "/nowhere/at/all"], 1, "/nowhere/at/all"],
    [["--backend", "paper"], 1, '--backend \\"paper\\" is no storage engine'],
    [["--backend", "./paper.mjs"], 1, "is no storage engine: it can't be loaded"],
    [["--backend", "vitest/config"], 1, "is no storage engine"],
    [["--log-level", "error", "--listen-client-urls", "http://127.0.0.1:1"], 1, "advertise"],
    [["--log-outputs", "/nowhere/at/all"], 1, '"failed to open the log","error":"--log-outputs: '],
  ])("%j end with a message", async (args, code, text) => {
    const outcome = await runToEnd(["--data-dir", "/nowhere/kvorum", ...args]);
    expect(outcome.stderr).toContain(text);
    expect(outcome.stderr).not.toContain("    at ");
    expect(outcome.code).toBe(code);
  });
});

const onLinux = testUnless(process.platform === "linux" ? undefined : "only Linux shows the bytes");

describe("texts in another encoding", () => {
  // Node replaces such bytes, so that two names would be one; the shell hands them over as they are.
  const name = "$(printf 'b\\374ro')";
  const message = "is not UTF-8: write it in UTF-8";
  onLinux.each([
    [`exec "$0" --data-dir /nowhere "--name=${name}"`, KVORUM, 1, `"argument 3 ${message}"`],
    [`ETCD_NAME="${name}" exec "$0" --data-dir /nowhere`, KVORUM, 1, `"ETCD_NAME ${message}"`],
    [`exec "$0" put "${name}" v`, KVORUMCTL, 128, `Error: argument 2 ${message}; other bytes`],
  ])("%s is refused", async (script, program, code, text) => {
    const outcome = await runToEnd(["-c", script, program], "sh");
    expect(outcome.stderr).toContain(text);
    expect(outcome.code).toBe(code);
  });
});

describe.each(takenInTurn(["lmdb", "leveldb", "sqlite", "memory"]))(
  "a data directory of %s",
  (engine) => {
    // Between two persistent engines the store would be converted.
    const another = engine === "memory" ? "lmdb" : "memory";

    test("belongs to one process, one engine and one address at a time", async () => {
      let node = await startKvorum(engine);
      try {
        await write(node, "k", "v");
        expect(await refusal(engine, node.dataDir)).toMatch(
          /"fatal".*another process uses this data directory/,
        );
        const port = Number(node.endpoint.split(":")[1]);
        expect(await refusal(engine, `${node.dataDir}-2`, port)).toMatch(
          /"fatal".*"listener failed".*EADDRINUSE/,
        );
        expect(await read(node, "k")).toBe("v");

        await node.stop();
        const message = await refusal(another, node.dataDir);
        expect(message).toContain(`holds data of the storage engine \\"${engine}\\"`);
        expect(message).toContain(`--backend ${engine}`);

        node = await startKvorum(engine, { dataDir: node.dataDir });
        expect(await read(node, "k")).toBe("v");
      } finally {
        await node.stop();
      }
    });
  },
);

// Engines see nothing of the log; one that keeps its data and one that doesn't stand for all.
test.each(takenInTurn(["lmdb", "memory"]))(
  "a log of %s that is damaged in the middle is refused, and left as it is",
  async (engine) => {
    const dataDir = await filled(engine);
    const segment = segmentOf(dataDir);
    const bytes = readFileSync(segment);
    const at = bytes.indexOf("k3");
    bytes[at] = bytes[at]! ^ 0xff;
    writeHead(segment, bytes);
    expect(await refusal(engine, dataDir)).toContain(segment);
    expect(readFileSync(segment).equals(bytes)).toBe(true);

    bytes[at] = bytes[at]! ^ 0xff;
    writeHead(segment, bytes);
    const healed = await startKvorum(engine, { dataDir });
    try {
      expect(await read(healed, "k19")).toBe(VALUE);
    } finally {
      await healed.stop();
    }
  },
);

test.each(["within a record", "where a record begins"])(
  "zeros %s are no torn end when the engine has more, and the log is left as it is",
  async (where) => {
    const dataDir = await filled("lmdb");
    const segment = segmentOf(dataDir);
    const bytes = readFileSync(segment);
    const value = bytes.indexOf("k3\x12");
    const sector = Math.ceil(value / SECTOR_BYTES) * SECTOR_BYTES;
    const at = where === "within a record" ? sector : recordAfter(bytes, value);
    writeHead(segment, bytes.fill(0, at, at + SECTOR_BYTES));
    const log = await refusal("lmdb", dataDir);
    expect(log).toContain(`${segment} at offset`);
    expect(log).toContain("replace this member");
    expect(readFileSync(segment).equals(bytes)).toBe(true);
  },
);

/** Each has eight bytes before it: its length, and in the last one its padding. */
function recordAfter(segment: Buffer, offset: number): number {
  let at = 0;
  while (at < offset) at += 8 + segment.readUInt32LE(at) + (segment[at + 7]! & 7);
  return at;
}

describe.each(takenInTurn(["lmdb", "sqlite"]))("in %s, which checks no keys,", (engine) => {
  test.each([
    ["auth", "authRevision"],
    ["cluster", "clusterVersion"],
    ["meta", "consistent_index"],
  ])("a damaged one of bucket %s is not taken for an absent one", async (bucket, key) => {
    const dataDir = await filled(engine);
    const directory = join(dataDir, "member", "db");
    for (const name of readdirSync(directory)) {
      const text = readFileSync(join(directory, name), "latin1");
      writeFileSync(join(directory, name), text.replaceAll(key, `${key.slice(0, -1)}~`), "latin1");
    }
    const refused = await launchKvorum(engine, { dataDir });
    onTestFinished(() => refused.stop("SIGKILL"));
    await expect(refused.serving()).rejects.toThrow(`of bucket \\"${bucket}\\" is corrupt`);
  });
});

async function clusterVersionOf({ endpoint }: ServerProcess): Promise<string> {
  const response = await fetch(`http://${endpoint}/version`);
  return ((await response.json()) as { readonly etcdcluster: string }).etcdcluster;
}

test.each(["its beginning", "a snapshot"])(
  "another cluster's log from %s on is refused, and the store stays as it was",
  async (start) => {
    const often = ["--snapshot-count", start === "a snapshot" ? "3" : "1000"];
    // Their peer URLs differ, and so do their ids.
    const [dataDir, other] = [await filled("lmdb"), await startKvorum("lmdb", { args: often })];
    for (let i = 0; i < 24; i++) await write(other, "k0", "other");
    await other.stop();
    const args = ["--wal-dir", join(other.dataDir, "member", "wal")];
    const received = join(dataDir, "member/snap/db-00000000000001000.received");
    writeFileSync(received, "");
    const mixed = await launchKvorum("lmdb", { dataDir, args });
    onTestFinished(() => mixed.stop("SIGKILL"));
    await expect.poll(mixed.log).toContain("is of another history than the WAL");
    expect([await mixed.exited, existsSync(received)]).toEqual([1, true]);
    const shorter = ["--wal-dir", join(dataDir, "member", "wal")];
    await expect(startKvorum("lmdb", { dataDir: other.dataDir, args: shorter })).rejects.toThrow(
      "is of another history than the WAL",
    );
    const again = await startKvorum("lmdb", { dataDir });
    onTestFinished(() => again.stop());
    expect(await read(again, "k0")).toBe(VALUE);
  },
);

test("a log whose last write is torn is repaired, with a line that says so", async () => {
  const node = await startKvorum("memory");
  await write(node, "whole", "v");
  await write(node, "torn", "t".repeat(8 * SECTOR_BYTES));
  await node.stop("SIGKILL");
  const segment = segmentOf(node.dataDir);
  const bytes = readFileSync(segment);
  // One sector inside the last record's value never reached the disk.
  const value = bytes.lastIndexOf("tttt") - 4 * SECTOR_BYTES;
  const sector = Math.ceil(value / SECTOR_BYTES) * SECTOR_BYTES;
  bytes.fill(0, sector, sector + SECTOR_BYTES);
  writeHead(segment, bytes);
  const again = await startKvorum("memory", { dataDir: node.dataDir });
  try {
    expect(again.log()).toContain("repaired a torn tail of the write-ahead log");
    expect(await read(again, "whole")).toBe("v");
    expect(await read(again, "torn")).toBe(undefined);
    await write(again, "torn", "anew");
    await again.stop("SIGKILL");
    const last = await startKvorum("memory", { dataDir: node.dataDir });
    expect(await read(last, "torn")).toBe("anew");
    await last.stop();
  } finally {
    await again.stop("SIGKILL");
  }
});

testUnless(existsSync("/proc/self") ? undefined : "needs /proc").each([
  ["--audit-log", []],
  ["--log-outputs", ["--enable-log-rotation"]],
])(
  "%s below /proc fails the start, where Node's recursive mkdir would spin",
  async (flag, more) => {
    const node = await launchKvorum("memory", { args: [flag, "/proc/none/file.log", ...more] });
    onTestFinished(() => void node.stop("SIGKILL"));
    expect(await node.exited).toBe(1);
    await expect.poll(node.log).toContain("/proc/none");
  },
);
