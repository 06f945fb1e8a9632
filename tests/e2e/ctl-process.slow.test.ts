import { once } from "node:events";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { DEADLINE_MS } from "../support/deadline.ts";
import { type ServerProcess, startKvorum } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";

/** kvorumctl and kvorumutl in scripts: their input, their output and their exit status. */

const tool = (name: string) =>
  fileURLToPath(new URL(`../../packages/ctl/bin/${name}.js`, import.meta.url));
/** A member for a script to start in a directory of its own, and a write that waits for it. */
const MEMBER = [
  fileURLToPath(new URL("../../packages/server/bin/kvorum.js", import.meta.url)),
  "--log-level debug --listen-peer-urls unix://p:1",
  "--listen-client-urls unix://c:1 --advertise-client-urls unix://c:1",
].join(" ");
const PUT = '"$NODE" "$CTL" --endpoints unix://c:1 put k v >/dev/null';
/** A starved process would miss the defaults of 5 and 2 seconds. */
const PATIENT = {
  KVORUMCTL_COMMAND_TIMEOUT: `${DEADLINE_MS}ms`,
  KVORUMCTL_DIAL_TIMEOUT: `${DEADLINE_MS}ms`,
};
let node: ServerProcess;

beforeAll(async () => {
  node = await startKvorum("lmdb", { args: ["--bcrypt-cost=4"] });
});
afterAll(() => node?.stop());

/** Runs a line of a shell in which `ctl` and `utl` are the tools. */
async function shell(line: string) {
  const script = `
    ctl() { "$NODE" "$CTL" --endpoints ${node.endpoint} "$@"; }
    utl() { "$NODE" "$UTL" "$@"; }
    ${line}`;
  const tools = { NODE: process.execPath, CTL: tool("kvorumctl"), UTL: tool("kvorumutl") };
  const env = { ...process.env, ...PATIENT, ...tools };
  const child = spawnProgram("sh", ["-c", script], { env, stdio: ["ignore", "pipe", "pipe"] });
  const [out, err, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, "close"),
  ]);
  return { code, out, err };
}

testUnless(existsSync("/dev/full") ? undefined : "no /dev/full")(
  "an output that can't be written is a failure",
  async () => {
    const { code, err } = await shell("ctl put k v && ctl get k >/dev/full");
    expect([code, err]).toEqual([1, expect.stringContaining("ENOSPC")]);
  },
);

test("a password that never comes is a failure", async () => {
  const { code, err } = await shell("ctl --user root get k </dev/null");
  expect([code, err]).toEqual([1, expect.stringContaining("the input has ended")]);
});

test("a password and its confirmation come through one pipe", async () => {
  const { out } = await shell("printf 'pw\\npw\\n' | ctl user add ann");
  expect(out).toBe("User ann created\n");
});

test("a password takes one line of a script's input", async () => {
  const { out } = await shell(`printf 'p1\\np2\\np2\\nrest\\n' |
    { ctl user add al --interactive=false; ctl user add bo; cat; }`);
  expect(out).toBe("User al created\nUser bo created\nrest\n");
});

test("a lock is held while its command runs, however often it is told to end", async () => {
  const command = `kill $PPID; sleep 0.3; kill $PPID; sleep 0.3`;
  expect((await shell(`ctl lock --ttl 600 held -- sh -c '${command}'`)).code).toBe(0);
});

testUnless(process.platform === "linux" ? undefined : "needs /proc")(
  "a command in the background leaves the script's pipes as they are",
  async () => {
    const seen = join(scratchDirectory("ctl-pipes"), "seen");
    const { out } = await shell(`ctl put shared v >/dev/null
      { "$NODE" "$CTL" --endpoints ${node.endpoint} watch shared --rev 1 2>&1 &
        until [ -s ${seen} ]; do sleep 0.1; done
        head -c 1000000 /dev/zero; kill $!; } | { head -n 3 >${seen}; sleep 1; wc -c; }`);
    expect(out.trim()).toBe("1000000");
  },
);

testUnless(process.platform === "linux" ? undefined : "needs /proc")(
  "nor does a member, which serves while nobody reads its log",
  async () => {
    const at = scratchDirectory("member-pipes");
    const { out } = await shell(`cd ${at}
      { "$NODE" ${MEMBER} 2>&1 &
        member=$!; ${PUT}
        head -c 1000000 /dev/zero &
        sleep 0.5; ${PUT} && touch served; touch done
        wait $!; kill $member; } |
      { until [ -e done ]; do sleep 0.1; done; tr -cd '\\0' | wc -c; ls served; }`);
    expect(out.trim()).toBe("1000000\nserved");
  },
);

test("a member whose log has lost its reader goes on after a warning of Node's", async () => {
  const at = scratchDirectory("member-warning");
  const warn = `data:text/javascript,process.on("SIGUSR2",()=>process.emitWarning("w"))`;
  const { out } = await shell(`cd ${at}; mkfifo log; cat log >/dev/null & reader=$!
    "$NODE" --import '${warn}' ${MEMBER} 2>log & member=$!
    ${PUT}; kill $reader; wait $reader; kill -USR2 $member; sleep 0.3
    ${PUT} && echo served; kill $member`);
  expect(out).toBe("served\n");
});

test("a member whose working directory is removed goes on starting threads", async () => {
  const at = scratchDirectory("member-cwd");
  const there = (line: string) => line.replaceAll("unix://", `unix://${at}/`);
  const { out } = await shell(`mkdir ${at}/old; cd ${at}/old
    "$NODE" ${there(MEMBER)} --data-dir ${at}/data >/dev/null 2>&1 & member=$!
    cd ${at}; ${there(PUT)}
    # A thread that is starting just then would still fail; after this none is.
    "$NODE" "$CTL" --endpoints unix://${at}/c:1 defrag >/dev/null
    rmdir old
    "$NODE" "$CTL" --endpoints unix://${at}/c:1 user add a:b 2>&1
    kill $member`);
  expect(out).toBe("User a created\n");
});

test("help is a word, and a change of leader has a result in JSON", async () => {
  expect((await shell('"$NODE" "$CTL" help member')).out).toContain("Promotes a");
  const { code, out } = await shell("ctl -w json move-leader $(ctl member list | cut -d, -f1)");
  expect([code, out]).toEqual([0, "{}\n"]);
});

test("a lock ends with its command, not with what that has left running", async () => {
  const hold = join(scratchDirectory("ctl-lock"), "hold");
  onTestFinished(() => rmSync(hold, { force: true }));
  const waiter = `(while [ -e ${hold} ]; do sleep 0.1; done) &`;
  const { out } = await shell(
    `touch ${hold}; ctl lock --ttl 600 l -- sh -c '${waiter}' >/dev/null 2>&1; ctl get l --prefix; echo free`,
  );
  expect(out).toBe("free\n");
});

test("an interactive watch has the bytes of its key", async () => {
  const seen = join(scratchDirectory("ctl-watch"), "seen");
  const untilSeen = `for i in $(seq ${DEADLINE_MS / 100}); do grep -qs PUT ${seen} && break; sleep 0.1; done`;
  const { out } = await shell(
    `ctl put é v >/dev/null; (echo 'watch é --rev 1'; ${untilSeen}) | ctl watch -i >${seen}; cat ${seen}`,
  );
  expect(out).toBe("PUT\né\nv\n");
});

test("a restored member whose engine's files are lost does not start empty", async () => {
  const directory = scratchDirectory("lost-restore");
  const [file, dataDir] = [join(directory, "saved.db"), join(directory, "restored")];
  await shell(`ctl snapshot save ${file} && utl snapshot restore ${file} --data-dir ${dataDir}`);
  rmSync(join(dataDir, "member/db"), { recursive: true });
  const started = startKvorum("lmdb", { dataDir }).then((empty) => empty.stop());
  await expect(started).rejects.toThrow("member/db has lost its data");
});

test("a restored member does not replay the log from before the restore", async () => {
  const directory = scratchDirectory("old-log");
  const [file, dataDir] = [join(directory, "saved.db"), join(directory, "restored")];
  const args = ["--wal-dir", join(directory, "wal")];
  await (await startKvorum("lmdb", { dataDir: join(directory, "old"), args })).stop();
  await shell(`ctl snapshot save ${file} && utl snapshot restore ${file} --data-dir ${dataDir}`);
  const started = startKvorum("lmdb", { dataDir, args }).then((mixed) => mixed.stop());
  await expect(started).rejects.toThrow("was restored with its log in");
});

test("a restored member does not replay the old log if the restore had another --wal-dir", async () => {
  const directory = scratchDirectory("other-log");
  const [file, dataDir] = [join(directory, "saved.db"), join(directory, "restored")];
  const [usual, other] = [join(directory, "wal"), join(directory, "wal-new")];
  const start = (at: string, log: string) =>
    startKvorum("lmdb", { dataDir: at, args: ["--wal-dir", log] }).then((node) => node.stop());
  await start(join(directory, "old"), usual);
  const restore = `utl snapshot restore ${file} --data-dir ${dataDir} --wal-dir ${other}`;
  await shell(`ctl put a b && ctl snapshot save ${file} && ${restore}`);
  await expect(start(dataDir, usual)).rejects.toThrow("is from before that");
  await start(dataDir, other);
});

test("the output of a watch's command comes behind the whole event", async () => {
  const { out } = await shell(
    `head -c 100000 /dev/zero | tr '\\0' v | ctl put long >/dev/null
    ctl watch long --rev 1 -- sh -c 'echo done; exit 1' | (sleep 2; cat)`,
  );
  expect(out.replace("v".repeat(100_000), "…")).toBe("PUT\nlong\n…\ndone\n");
});
