import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { loadEngine } from "@kvorum/backends";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import {
  DATA_ELSEWHERE,
  ONE_LOG,
  SPINS,
  SPINS_ON_DISK,
  writeMutant,
} from "@kvorum/conformance/mutants";
import { superviseChecks } from "@kvorum/conformance/supervisor";
import { type Verdict, verdictText } from "@kvorum/conformance/verdict";
import { expect, onTestFinished, type TestContext, test } from "vitest";
import { run } from "../test-support.ts";
import { kvorumutl } from "./kvorumutl-tool.ts";

const KVORUMUTL = fileURLToPath(new URL("../../bin/kvorumutl.js", import.meta.url));
const PATIENCE_MS = 300_000;

/** Its name has a space, which the system's list of mounts escapes. */
function scratch(): string {
  return scratchDirectory("check engine");
}

function check(backend: string, only: readonly string[], stepTimeoutMs = PATIENCE_MS) {
  return superviseChecks({ backend, only, stepTimeoutMs, seed: 7, scratchDir: scratch() });
}

function leftIn(directory: string): string[] {
  return readdirSync(directory).filter((name) => name.startsWith("kvorum-"));
}

test(
  "a sound engine passes under a member, whatever a real member's variables say",
  async () => {
    const walDir = join(scratch(), "wal");
    process.env.ETCD_WAL_DIR = walDir;
    onTestFinished(() => void delete process.env.ETCD_WAL_DIR);
    const only = ["member-kill", "member-compact", "member-restore", "member-convert"];
    const { verdict, rules } = await check(writeMutant(scratch(), []), only);
    expect(rules).toMatchObject(only.map((id) => ({ id, status: "passed" })));
    expect(verdict).toBe("passed");
    expect(existsSync(walDir)).toBe(false);
  },
  PATIENCE_MS,
);

test("a store that is not empty is left as it is, and nothing else is checked", async () => {
  const directory = scratch();
  const backend = writeMutant(directory, ONE_LOG);
  const store = await (await loadEngine(backend)).open({ directory });
  await store.commit([{ bucket: "lease", key: Buffer.of(1), value: Buffer.of(2) }]);
  await store.close();
  const before = readFileSync(join(directory, "one.log"));
  const flags = ["--scratch-dir", directory, "--seed", "0", "-w", "json"];
  const { code, out, err } = await run(kvorumutl, ["check-engine", backend, ...flags]);
  const verdict: Verdict = JSON.parse(out);
  const [first, ...others] = verdict.rules;
  expect({ code, ...verdict }).toMatchObject({ code: 1, verdict: "failed", seed: 0 });
  expect(first).toMatchObject({ status: "failed", reason: expect.stringContaining("untouched") });
  expect(new Set(others.map(({ status }) => status))).toEqual(new Set(["not checked"]));
  expect(err).toContain("checking 1/");
  expect(verdictText(verdict)).toMatch(/^FAILED +new-store.*likely cause: .*--seed 0\n/s);
  expect(readFileSync(join(directory, "one.log"))).toEqual(before);
  expect(leftIn(directory)).toEqual([]);
});

test("data outside the directory fails one rule, and is never called durable", async () => {
  const backend = writeMutant(scratch(), DATA_ELSEWHERE);
  const { rules } = await check(backend, ["rename", "corruption"]);
  const reason = expect.stringContaining("outside the store's directory");
  expect(rules).toMatchObject([{ status: "failed" }, { status: "not checked", reason }]);
  const verdict = await check(backend, ["durability"]);
  expect(verdictText(verdict)).toMatch(/\nDurability was not checked: .*\nINCOMPLETE: /);
});

test("--only checks the named rule, and --strict fails an incomplete check", async () => {
  const args = ["check-engine", writeMutant(scratch(), DATA_ELSEWHERE), "--only", "corruption"];
  const out = expect.stringMatching(/^not checked +corruption .*\n\n.*--only.*\nINCOMPLETE: /);
  expect(await run(kvorumutl, args)).toMatchObject({ code: 0, out });
  expect(await run(kvorumutl, [...args, "--strict"])).toMatchObject({ code: 1, out });
});

test("--only runs no member on an engine whose stores are all the same", async () => {
  const args = ["check-engine", writeMutant(scratch(), ONE_LOG), "--only", "member-kill"];
  const { code, out } = await run(kvorumutl, args);
  expect(code).toBe(1);
  expect(out).toMatch(/^FAILED +new-store.*\nnot checked +member-kill/s);
});

test("a secret setting is in no verdict, even if the engine throws it", async () => {
  const backend = writeMutant(scratch(), [
    ['name: "bitcask",', 'name: "bitcask", settings: { url: "" },'],
    [
      "async open({ directory }) {",
      "async open({ directory, settings }) { setImmediate(() => { throw new Error(settings.url); });",
    ],
  ]);
  const verdict = await check(`${backend}?url=postgres://app:made-up-word@db/kv`, ["new-store"]);
  expect(verdictText(verdict)).toContain("uncaught exception: Error: (hidden)");
  expect(JSON.stringify(verdict)).not.toContain("made-up-word");
});

/** Like a loop without end, it never lets the event loop run, but it takes no CPU time. */
const BLOCKS = SPINS.map(([text]) => {
  const never = "new Int32Array(new SharedArrayBuffer(4))";
  return [text, `async write() { Atomics.wait(${never}, 0, 0); },`] as const;
});

test("an engine that hangs fails the rule, and ends the check", async () => {
  const { rules } = await check(
    writeMutant(scratch(), BLOCKS),
    ["reads", "scans", "views"],
    15_000,
  );
  const hung = { status: "failed", reason: expect.stringContaining("hangs") };
  expect(rules).toMatchObject([hung, hung, { status: "not checked" }]);
});

test("a run that is cut off has printed the rules that it had checked", async () => {
  const directory = scratch();
  const args = ["check-engine", writeMutant(directory, []), "--only=new-store,member-kill"];
  const child = spawnProgram(process.execPath, [KVORUMUTL, ...args, `--scratch-dir=${directory}`]);
  onTestFinished(() => void child.kill("SIGKILL"));
  let out = "";
  child.stdout.on("data", (chunk) => {
    out += chunk;
    child.kill("SIGINT");
  });
  await once(child, "close");
  expect(out).toMatch(/^passed +new-store .*\n$/);
});

test.each([
  [[], 128, "expects one engine"],
  [["lmdb", "--seed", "1.5"], 128, "--seed 1.5: give a whole number"],
  [
    ["lmdb", "--only", "reads,kil"],
    128,
    "--only kil: there is no such rule; choose from new-store,",
  ],
  [["lmdb", "-w", "table"], 4, "table not supported"],
  [["lmdb", "--scratch-dir", "no/such/directory"], 1, "no/such/directory can't be used"],
  [["./no-such-engine.mjs"], 1, "is no storage engine"],
  [["lmdb?nonsense=1"], 1, "nonsense"],
])("check-engine %j is refused without a verdict", async (words, code, text) => {
  const ran = await run(kvorumutl, ["check-engine", ...words]);
  expect(ran).toMatchObject({ code, out: "", err: expect.stringContaining(text) });
});

/** Starts the command, and resolves when its engine hangs in a commit on a mounted disk. */
async function hangingOnDisk({ skip }: TestContext) {
  if (process.platform !== "linux" || process.geteuid?.() !== 0) {
    console.log("skipped: the cleanup of a mounted disk needs Linux and root");
    skip();
  }
  const directory = scratch();
  const args = ["check-engine", writeMutant(directory, SPINS_ON_DISK), "--only=durability"];
  const flags = [`--scratch-dir=${directory}`, `--step-timeout=${PATIENCE_MS}ms`];
  const child = spawnProgram(process.execPath, [KVORUMUTL, ...args, ...flags], { stdio: "ignore" });
  onTestFinished(() => void child.kill("SIGKILL"));
  const pidFile = join(directory, "spinning");
  const pid = () => (existsSync(pidFile) ? readFileSync(pidFile, "utf8") : "");
  await expect.poll(() => pid() !== "" || child.exitCode !== null, { timeout: 100_000 }).toBe(true);
  if (pid() === "") {
    console.log("skipped: the cleanup of a mounted disk needs a loop device");
    skip();
  }
  const name = directory.split("-").at(-1)!;
  const stat = `/proc/${pid()}/stat`;
  const remains = () => ({
    isMounted: readFileSync("/proc/self/mounts", "utf8").includes(name),
    isAttached: execFileSync("losetup", ["-a"], { encoding: "utf8" }).includes(name),
    isRunning: existsSync(stat) && !readFileSync(stat, "utf8").includes(") Z "),
    hasFiles: leftIn(directory).length > 0,
  });
  return { child, remains };
}

test.for(["SIGINT", "SIGTERM", "SIGHUP", "SIGKILL"] as const)(
  "nothing is left mounted, attached or running after %s",
  async (signal, context) => {
    const { child, remains } = await hangingOnDisk(context);
    expect(Object.values(remains())).not.toContain(false);
    child.kill(signal);
    await once(child, "exit");
    const nothing = { isMounted: false, isAttached: false, isRunning: false, hasFiles: false };
    // Only after SIGKILL may the cleanup outlast the command.
    if (signal === "SIGKILL") await expect.poll(remains).toEqual(nothing);
    // Another mount namespace may hold the loop device for a while.
    expect({ ...remains(), isAttached: false }).toEqual(nothing);
    await expect.poll(remains).toEqual(nothing);
  },
);
