import { createHash } from "node:crypto";
import { once } from "node:events";
import * as fs from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { etcdserverpb, leasepb } from "@kvorum/api";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { compressedShare, compresses, generatedData, snapshotData } from "../advise/advice-data.ts";
import { shortenAdvice } from "../advise/test-script.ts";
import { runCommand } from "../commands/run-command.ts";
import type { Comparison } from "../compare/run-record.ts";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { Tally } from "../load/tally.ts";
import { profileSnapshot } from "./snapshot-profile.ts";
import { type Change, type Records, saveSnapshot, times } from "./test-snapshots.ts";

let directory: string;
let file: string;
let scratch: string;
beforeEach(() => {
  directory = scratchDirectory("advise");
  [file, scratch] = [join(directory, "snapshot.db"), join(directory, "scratch")];
  fs.mkdirSync(scratch);
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

const save = (changes: readonly Change[], others?: Records) => saveSnapshot(file, changes, others);

async function writeShares() {
  const { writes, weighedBy, keys } = await profileSnapshot(file);
  const share = (name: string) =>
    Math.round((100 * writes.filter(({ key }) => `${key}` === name).length) / writes.length);
  return { weighedBy, ...Object.fromEntries(keys.map((key) => [key, share(key)])) };
}

it("writes to each key as often as the past revisions do", async () => {
  await save([
    ...times(500, () => ({ key: "reborn", value: "old" })),
    { key: "reborn" },
    { key: "reborn", value: "new" },
    { key: "gone", value: "x" },
    { key: "gone" },
    ...times(901, (i) => ({ key: "hot", value: `${i}` })),
    ...times(301, (i) => ({ key: "warm", value: `${i}` })),
  ]);
  expect(await writeShares()).toEqual({ weighedBy: "history", hot: 75, warm: 25, reborn: 0 });
});

it("goes by versions where the past revisions were compacted", async () => {
  await save([
    { key: "hot", value: "x", version: 9 },
    { key: "cold", value: "" },
  ]);
  expect(await writeShares()).toEqual({ weighedBy: "versions", hot: 90, cold: 10 });
});

it("tries zstd only on data that it makes smaller", async () => {
  const generated = (changes: object) => generatedData({ ...DEFAULT_LOAD, ...changes });
  await save(times(10, (i) => ({ key: `k${i}`, value: "abc".repeat(200) })));
  const all = [await snapshotData(file, 1), generated({ entropy: 0.3 }), generated({})];
  all.push(generated({ entropy: 0, valueBytes: 100 }));
  expect(all.map((data) => compresses(compressedShare(data, expect.fail)))).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

const argsOf = (...more: string[]) => [
  ...["advise", "--quick", "--no-etcd", "--snapshot", file, "--scratch-dir", scratch],
  ...["--json", join(directory, "report.json"), "--html", join(directory, "report.html"), ...more],
];
const SHORT = ["--rounds=1", "--seconds=0.2", "--warmup=0", "--connections=2"];

/** Lets a closed loop count the calls that end too late. It has no others if its server stalls. */
function countLateCalls(): void {
  const { measure } = Tally.prototype;
  vi.spyOn(Tally.prototype, "measure").mockImplementation(function (this: Tally, startMs, endMs) {
    measure.call(this, startMs, endMs, "begins");
  });
}

it.each([
  ["cut in half", (bytes: Buffer) => bytes.subarray(0, 4096 * 4), /truncated/],
  ["cut within its hash", (bytes: Buffer) => bytes.subarray(0, -5), /truncated/],
  ["changed", (bytes: Buffer) => bytes.fill(7, 9000, 9001), /SHA-256 does not match/],
  ["empty", () => Buffer.alloc(0), /is no usable snapshot/],
  ["text", () => Buffer.from("key: value\n".repeat(9000)), /is no usable snapshot/],
  ["packed by gzip", (bytes: Buffer) => gzipSync(bytes), /is a gzip file: unpack .* with gunzip/],
  [
    "a zip archive",
    (bytes: Buffer) => Buffer.concat([Buffer.from("PK\x03\x04"), bytes]),
    /with unzip/,
  ],
])("refuses a file that is %s before anything runs", async (_, spoil, message) => {
  await save(times(100, (i) => ({ key: `k${i}`, value: "v".repeat(500) })));
  fs.writeFileSync(file, spoil(fs.readFileSync(file)));
  await expect(runCommand(argsOf())).rejects.toMatchObject({
    code: "USAGE",
    message: expect.stringMatching(message),
  });
  expect(fs.readdirSync(directory).sort()).toEqual(["scratch", "snapshot.db"]);
});

it("refuses what else would waste a run or harm the file", async () => {
  await expect(runCommand(argsOf())).rejects.toThrow(/can't be read/);
  await expect(runCommand(argsOf("--snapshot", scratch))).rejects.toThrow(/is a directory/);
  await save([{ key: "gone", value: "x" }, { key: "gone" }]);
  await expect(runCommand(argsOf())).rejects.toThrow(/holds no keys/);
  await expect(runCommand(argsOf("--json", file))).rejects.toThrow(/is the snapshot/);
  await expect(runCommand(argsOf("--keys=5"))).rejects.toThrow(/means nothing with --snapshot/);
  await expect(runCommand(argsOf("--prefer=speed"))).rejects.toThrow(/one of latency, throughput/);
  await expect(runCommand(argsOf("--engines=memory"))).rejects.toThrow(/keeps nothing/);
  await expect(runCommand(argsOf("--engines=lmdb"))).rejects.toThrow(/only one engine/);
  const huge = ["advise", "--keys=1000000000", "--value-size=1000000", "--scratch-dir", scratch];
  await expect(runCommand(huge)).rejects.toThrow(/free, and this run needs about .* --scratch-dir/);
});

/** Each of these would stop a load: users, a raised alarm, and a lease that is about to expire. */
const OBSTACLES: Records = {
  auth: [[Buffer.from("authEnabled"), Buffer.of(1)]],
  alarm: [[etcdserverpb.AlarmMember.encode({ memberID: 1n, alarm: 1 }).finish(), Buffer.alloc(0)]],
  lease: [
    [
      Buffer.of(0, 0, 0, 0, 0, 0, 0, 7),
      leasepb.Lease.encode({ ID: 7n, TTL: 1, RemainingTTL: 1 }).finish(),
    ],
  ],
};

it.each([1, 3])("advises on a snapshot with %d members, and shows none of it", async (members) => {
  const value = (i: number) =>
    createHash("shake256", { outputLength: 100 }).update(`${i}`).digest("hex");
  const changes = times(20, (i) => ({
    key: `/secret/\xff${i}`,
    value: `secret${value(i)}`,
    lease: 7n,
  }));
  await save(changes, OBSTACLES);
  shortenAdvice();
  countLateCalls();
  const before = fs.readFileSync(file);
  const log = vi.spyOn(console, "log").mockImplementation(() => undefined);
  vi.spyOn(process.stderr, "write").mockImplementation(() => true);
  // A stall must not cause an election. A sole member keeps the default, and with it a short lease.
  if (members > 1) vi.stubEnv("ETCD_ELECTION_TIMEOUT", "10000");
  const engines = "--engines=lmdb?values=plain,leveldb?values=plain";
  await runCommand(argsOf(...SHORT, engines, "--streams=5", `--members=${members}`));
  const screen = log.mock.calls.join("\n");
  const [json, html] = ["json", "html"].map((end) =>
    fs.readFileSync(join(directory, `report.${end}`), "utf8"),
  );
  const { failures, runs } = JSON.parse(json!) as Comparison;
  expect(failures).toEqual([]);
  const errors = runs.flatMap(({ result }) => Object.keys(result.errors));
  // On a machine that is busy enough a cluster elects, which ends its round.
  expect(errors.filter((error) => !error.includes("elected"))).toEqual([]);
  if (errors.length === 0) {
    expect(screen).toContain("Flag:   --backend 'lmdb?values=plain'");
    expect(screen).toMatch(/sustained writes.*engine reads.* 0 % cached.*in compaction.*disk/s);
  }
  for (const text of [screen, json, html]) expect(text).not.toMatch(/secret/);
  expect(fs.readFileSync(file).equals(before)).toBe(true);
  expect(fs.readdirSync(scratch)).toEqual([]);
});

it("compares on a snapshot's keys and values, and shows none of them", async () => {
  // A server is primed with fewer puts if they are large.
  await save(times(30, (i) => ({ key: `/secret/${i}`, value: "secret".repeat(200 * i) })));
  countLateCalls();
  const log = vi.spyOn(console, "log").mockImplementation(() => undefined);
  const args = (workloads: string) => [
    "compare",
    ...argsOf(...SHORT, "--engines=lmdb", workloads).slice(1),
  ];
  await expect(runCommand(args("--workloads=put,mixed"))).rejects.toThrow(
    /mixed makes keys of its/,
  );
  expect(await runCommand(args("--workloads=put-alone,range,snapshot-restore"))).toBe(0);
  const json = fs.readFileSync(join(directory, "report.json"), "utf8");
  const { runs, options } = JSON.parse(json) as Comparison;
  expect(runs.map(({ workload }) => workload)).toEqual(["put-alone", "range", "snapshot-restore"]);
  expect([options.keys, runs[1]!.result.figures.cacheHitRatio]).toEqual([30, 1]);
  expect(json + log.mock.calls.join()).not.toMatch(/secret/);
});

it("keeps its copies private, and removes them after Ctrl-C", async () => {
  await save(times(20, (i) => ({ key: `k${i}`, value: "v" })));
  const bench = fileURLToPath(new URL("../../bin/kvorum-bench.js", import.meta.url));
  const child = spawnProgram(process.execPath, [bench, ...argsOf(...SHORT)], { stdio: "ignore" });
  const ended = once(child, "close");
  const session = () => join(scratch, fs.readdirSync(scratch)[0] ?? "none");
  await expect.poll(() => fs.existsSync(join(session(), "store"))).toBe(true);
  expect(fs.statSync(session()).mode & 0o077).toBe(0);
  child.kill("SIGINT");
  expect(await ended).toEqual([1, null]);
  expect(fs.readdirSync(scratch)).toEqual([]);
});
