import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, it, onTestFinished, vi } from "vitest";
import { BenchError } from "../bench-error.ts";
import { makeIdentity } from "../compare/servers/identity.ts";
import { parseCommandLine } from "./command-line/command-line.ts";
import { VERBS } from "./command-line/flags.ts";
import { tlsOptions } from "./planning/running-servers.ts";
import { runCommand } from "./run-command.ts";

/** Runs a command line; `refusal` is the message of a usage error. */
async function run(line: string, how: (args: string[]) => unknown = runCommand) {
  const log = vi.spyOn(console, "log").mockImplementation(() => undefined);
  const error = vi.spyOn(console, "error").mockImplementation(() => undefined);
  onTestFinished(() => void vi.restoreAllMocks());
  let refusal: string | undefined;
  try {
    await how(line.split(" "));
  } catch (thrown) {
    if (!(thrown instanceof BenchError) || thrown.code !== "USAGE") throw thrown;
    refusal = thrown.message;
  }
  const [stdout, stderr] = [log, error].map((spy) => spy.mock.calls.join("\n"));
  log.mockClear();
  error.mockClear();
  return { refusal, stdout, stderr };
}

function scratch(): string {
  const directory = scratchDirectory("command");
  return directory;
}

it.each([
  ["--workloads put --workloads range", "--workloads is given more than once"],
  ["--seconds=1 --seconds 2 --seconds 3", "--seconds is given more than once"],
  ["--engines lmdb --engines ./a.mjs?password=made-up", "more than once: only the last counts"],
])("warns that the last value of %s counts", async (flags, warning) => {
  const { refusal, stderr } = await run(`compare ${flags}`, parseCommandLine);
  expect(refusal).toBeUndefined();
  expect(stderr).toContain(warning);
});

it("does not warn of a repetition that loses no value", async () => {
  const { stderr } = await run(
    "compare --etcd a --etcd b --tls --tls --seed 1 --seed 1",
    parseCommandLine,
  );
  expect(stderr).toBe("");
});

it.each([
  ["compare --endpoint a:1", "--engines=lmdb --etcd=a --no-etcd --no-kvorum --scratch-dir=a"],
  ["compare --endpoint a:1", "--round-trip=2 --members=3"],
  ["compare", "--cacert=a --cert=a --key=a --insecure-skip-tls-verify"],
  ["compare", "--user=a:b --no-fill"],
  ["compare --no-kvorum", "--engines=lmdb"],
  ["--endpoint a:1", "--cert=a --key=a"],
  ["--endpoint a:1 --insecure-skip-tls-verify", "--cacert=a"],
])("refuses what %s would ignore: %s", async (mode, flags) => {
  for (const flag of flags.split(" ")) {
    const { refusal } = await run(`${mode} ${flag}`, parseCommandLine);
    expect(refusal ?? "accepted").toContain(`${flag.split("=")[0]} means nothing with`);
  }
});

it.each([["compare --no-etcd --etcd a", "--etcd means nothing with --no-etcd"]])(
  "refuses %s",
  async (line, refusal) => {
    expect((await run(line, parseCommandLine)).refusal).toContain(refusal);
  },
);

it.each([
  "replay --size 1GB --rate 9 --engines lmdb",
  "compare --tls --engines lmdb --scratch-dir a",
  "compare --endpoint a:1 --rounds 2 --cacert a --cert a --key a",
])("accepts %s without a warning", async (line) => {
  expect(await run(`${line}`, parseCommandLine)).toMatchObject({ refusal: undefined, stderr: "" });
});

/** A command with these flags is refused just before it would start servers. */
const NO_SERVERS = "--no-etcd --no-kvorum";

it.each([
  ["compare --round-trip 30ms", "--round-trip 30ms is between members: add --members 3"],
  ["compare --members 3 --round-trip 1000", "--round-trip 1000: must be 0 to 200 ms"],
  ["compare --members 3 --round-trip far", '--round-trip "far" is no number'],
])("refuses %s", async (line, refusal) => {
  expect(await run(line)).toMatchObject({ refusal });
});

it("names the workloads of a comparison that ignore --rate", async () => {
  const { stderr } = await run(`compare ${NO_SERVERS} --rate 9 --members 1,3`);
  const ignoring = [
    "put-alone, range-alone, list, range-100k, range-stream, watch-1k, watch-10k, watch-latency",
    "watch-slow, lease-keepalive, lock-contention, snapshot-save, snapshot-restore",
    "restart, start",
  ];
  expect(stderr).toBe(`warning: --rate has no effect on ${ignoring.join(", ")}`);
});

it.each([
  [
    "--streams 5",
    "--streams has no effect on put-alone, range-alone, range-10, list, range-100k, range-stream, " +
      "range-keys-only, range-count, watch-1k, watch-10k, watch-latency, lease-keepalive, " +
      "lock-contention, snapshot-save, snapshot-restore, restart, start",
  ],
  ["--streams 5 --rate 9 --workloads put,range", "--streams has no effect on put, range"],
  [
    "--connections 4",
    "--connections has no effect on snapshot-save, snapshot-restore, restart, start",
    "--connections has no effect above 1 on put-alone, range-alone",
  ],
  [
    "--connections 500 --workloads put,range-10,watch-1k,watch-10k,lock-contention",
    "--connections has no effect above 4 on range-10",
    "--connections has no effect above 100 on watch-1k",
    "--connections has no effect above 10 on watch-10k",
    "--connections has no effect above 64 on lock-contention",
  ],
  [
    "--processes 2 --workloads put,put-alone,watch-1k,lock-contention",
    "--processes has no effect on put-alone, lock-contention",
  ],
  ["--processes 1 --connections 1 --workloads put-alone"],
  ["--streams 5 --connections 500 --workloads put,watch-slow,put-compacting"],
])("names the workloads that keep their shape with %s", async (flags, ...warnings) => {
  const { stderr } = await run(`compare ${NO_SERVERS} ${flags}`);
  expect(stderr).toBe(warnings.map((warning) => `warning: ${warning}`).join("\n"));
});

it("reads PEM with a byte order mark", async () => {
  const directory = scratch();
  await makeIdentity(directory);
  const files = ["ca", "cert", "key"].map((name) => join(directory, `${name}.pem`));
  const texts = files.map((file) => readFileSync(file, "utf8"));
  for (const [i, file] of files.entries()) writeFileSync(file, `\ufeff${texts[i]}`);
  const { ca, cert, key } = tlsOptions({ cacert: files[0], cert: files[1], key: files[2] })!;
  expect([ca, cert, key].map(String)).toEqual(texts);
});

it("refuses a certificate or an authority that is no PEM", async () => {
  const file = join(scratch(), "text");
  writeFileSync(file, "no PEM");
  // The command ends at this URL, after it has read the files and before it connects.
  const load = "--endpoint http://127.0.0.1:0";
  const refusalOf = async (flags: string) => (await run(`${load} ${flags}`)).refusal;
  const pair = `--cert ${file} --key ${file}`;
  expect(await refusalOf(pair)).toContain(`--cert ${file} holds no certificate`);
  expect(await refusalOf(`--cacert ${file}`)).toContain(`--cacert ${file} holds no certificate`);
});

it.each([
  `compare ${NO_SERVERS} --json`,
  `compare ${NO_SERVERS} --html`,
  `replay ${NO_SERVERS} --html`,
  "--endpoint a --json",
  "page --from missing.json --html",
])("checks the path of %s before it begins", async (line) => {
  const directory = scratch();
  const file = join(directory, "kept");
  writeFileSync(file, "old");
  const flag = line.split(" ").at(-1);
  for (const path of [`${directory}/no/x`, `${directory}/no/`, `${file}/x`, directory, ""]) {
    expect((await run(`${line} ${path}`)).refusal).toContain(`${flag} ${path} can't be written`);
  }
  for (const path of [file, join(directory, "new")]) {
    expect((await run(`${line} ${path}`)).refusal).not.toContain("can't be written");
  }
  expect(readdirSync(directory)).toEqual(["kept"]);
  expect(readFileSync(file, "utf8")).toBe("old");
});

it("refuses a --scratch-dir that is missing", async () => {
  const directory = scratch();
  const line = `compare --no-etcd --engines memory --scratch-dir ${directory}/no`;
  const { refusal } = await run(`${line} --json ${directory}/x --html ${directory}/y`);
  expect(refusal).toContain(`--scratch-dir ${directory}/no can't be written`);
});

it.each([
  ["engines --engines lmbd", '--engines "lmbd" is no storage engine'],
  ["engines --engines lmdb?colour=red", "colour"],
  ["--endpoint unix://a", '"unix://a": must be HOST:PORT'],
  ["--endpoint 127.0.0.1", '"127.0.0.1": must be HOST:PORT'],
  ["--endpoint http://a:b@127.0.0.1:0", "give them with --user"],
  ["--keys 10,20 --streams 1,2 --entropy 0,1", "--streams, --keys, --entropy are 3 lists"],
  ["--keys 10,20 --engines leveldb?block=4KiB,8KiB&cache=1MB,2MB", "--keys, block, cache are 3"],
  [
    "--value-size 100-10",
    '--value-size "100-10": give a size such as 256, 4KB or 1MiB, or a range',
  ],
  ["--value-size 256,4k", '--value-size "4k": give a size'],
  ["--value-size 1-2000000", "--value-size 2000000: must be from 0 to 1048576"],
  ["engines --distribution zipf", '--distribution "zipf": must be one of uniform, zipfian'],
  ["engines --seed 1.5", "--seed 1.5: must be from 0"],
  ["--keys 100,000", "without thousands separators"],
  ["--entropy 0,2", "--entropy 2: must be from 0 to 1"],
  ["engines --keys 10,20", "only compare sweeps"],
  ["--workloads put:30,range:70", "join the calls of a mix with +"],
  ["--workloads put:0+range:70", "with whole weights"],
  ["--workloads put:1+restart:1", "of put, insert, delete, txn"],
  ["--no-etcd --engines lmdb\t--data-dir=a", "--data-dir can't be a contender's flag"],
  ["engines --engines lmdb\t--cache-bytes=1", "takes no server flags"],
  ["--baseline bench-report.json", "--json bench-report.json is the baseline"],
  ["engines --keys 1", "--keys 1: must be at least 5"],
  ["engines --entropy 2", "--entropy 2: must be from 0 to 1"],
  ["engines --keys 1e9 --value-size 1e6", "free some space"],
  ["engines --seconds 0", "--seconds 0: must be above 0"],
  ["engines --warmup 1", "unknown option '--warmup'"],
])("refuses %s before it measures", async (line, refusal) => {
  expect((await run(line)).refusal).toContain(refusal);
});

it("keeps the maintainers' command out of the help", async () => {
  const commands = (await run("--help")).stdout!.match(/(?<=^ {2})[a-z]+(?= {2})/gm);
  expect(commands).toEqual(VERBS.filter((verb) => verb !== "readme"));
  expect((await run("readme --help")).stdout).toContain("--chart");
});
