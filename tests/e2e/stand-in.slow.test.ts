import { execFileSync, spawnSync } from "node:child_process";
import { copyFileSync, existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { kvorumctl } from "../../packages/ctl/src/ctl/kvorumctl-tool.ts";
import { run } from "../../packages/ctl/src/test-support.ts";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.ts";
import { findV2Etcd, isBefore37 } from "../support/etcd-release.ts";
import { findEtcd, findRestorer, startEtcd } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";

/** What scripts written for etcd call: the name `etcd`, `etcdutl hashkv`, the verbs of 3.5. */

const bin = (path: string) => fileURLToPath(new URL(`../../packages/${path}.js`, import.meta.url));
const directory = scratchDirectory("stand-in");
const at = (name: string) => join(directory, name);
const ETCD = at("etcd");
const ctl = (endpoint: string, words: readonly string[]) =>
  run(kvorumctl, [`--endpoints=${endpoint}`, "--command-timeout=60s", ...words]);

/** Snapshots after each stage of a scenario that ends with no live key. */
const STAGES = {
  empty: [],
  written: ["put a 1", "put b 1", "put c 1", "put a 2", "del b", "put d 1", "put b 2"],
  "compacted at a tombstone": ["compact --physical 6"],
  "written again": ["put c 2", "del a", "put e 1"],
  "compacted at its end": ["compact --physical 11"],
  "without keys": ["del a --from-key"],
};
const snapshot = (stage: keyof typeof STAGES | string) => at(`${stage}.snap`);

let processName = "";
let commandLine = "";

beforeAll(async () => {
  symlinkSync(bin("server/bin/kvorum"), ETCD);
  const args = ["--experimental-initial-corrupt-check", "--discovery-password=secret"];
  const server = await startEtcd(ETCD, { args });
  try {
    for (const [stage, commands] of Object.entries(STAGES)) {
      const lines = [
        ...commands.map((line) => line.split(" ")),
        ["snapshot", "save", snapshot(stage)],
      ];
      for (const words of lines) {
        expect((await ctl(server.endpoint, words)).code).toBe(0);
      }
    }
    if (process.platform !== "linux") return;
    processName = readFileSync(`/proc/${server.process.pid}/comm`, "utf8");
    commandLine = readFileSync(`/proc/${server.process.pid}/cmdline`, "utf8");
  } finally {
    await server.stop();
  }
});

describe("through a link named etcd", () => {
  testUnless(process.platform === "linux" ? undefined : "no /proc")(
    "ps shows etcd and its flags",
    () => {
      expect(processName).toBe("etcd\n");
      expect(commandLine).toMatch(
        /^etcd --name default --data-dir .* --discovery-password=\(hidden\)\0/,
      );
    },
  );

  test("a terminal gets only log lines, with the stage of v2's deprecation", async () => {
    const terminal = at("terminal.cjs");
    // On the prototype, since the package replaces a standard stream that is no real terminal.
    writeFileSync(terminal, 'require("node:stream").prototype.isTTY = true;');
    const toLog = ["sh", "-c", 'exec "$0" "$@" >&2'];
    const through = ["env", `NODE_OPTIONS=--require ${terminal}`, ...toLog];
    const logs: string[] = [];
    for (const program of [ETCD, bin("server/bin/kvorum")]) {
      const server = await startEtcd(program, { through });
      // The banner follows this line in the same turn.
      await expect.poll(server.log).toContain("now serving peer/client/metrics");
      await fetch(`http://${server.endpoint}/version`);
      await server.stop();
      logs.push(server.log());
    }
    expect(logs.map((log) => log.includes("Kvorum serves"))).toEqual([false, true]);
    expect(logs[0]).toMatch(/"starting an etcd server".*"v2-deprecation":"write-only"/);
  });

  test("--version and --help have the lines that kubespray and envtest look for", () => {
    const output = (flag: string) =>
      execFileSync(ETCD, [flag], { encoding: "utf8", stdio: "pipe" });
    expect(output("--version")).toMatch(/^etcd Version: 3\.7\.\d+\n/);
    expect(output("--help")).toMatch(/^\s*--unsafe-no-fsync\b/m);
  });
});

describe("kvorumutl hashkv", () => {
  const etcd = isBefore37() ? undefined : findEtcd();
  const withEtcdutl = testUnless(etcd === undefined ? "hashkv: no etcdutl 3.7" : undefined);

  async function expectAsEtcdutl(stage: string, flag: string): Promise<void> {
    // etcdutl opens the file for writing.
    copyFileSync(snapshot(stage), at("copy"));
    const theirs = spawnSync(findRestorer(etcd!), ["hashkv", at("copy"), flag], {
      encoding: "utf8",
    });
    const { code, out, err } = await run(kvorumutl, ["hashkv", snapshot(stage), flag]);
    expect([flag, code, out, err]).toEqual([flag, theirs.status, theirs.stdout, theirs.stderr]);
  }

  withEtcdutl.each(Object.keys(STAGES))(
    "equals etcdutl's for a store that is %s",
    async (stage) => {
      for (const revision of [-1, 0, 1, 5, 6, 7, 9, 10, 11, 12]) {
        await expectAsEtcdutl(stage, `--rev=${revision}`);
      }
    },
  );

  withEtcdutl.each(["json", "fields", "table"])("prints %s as etcdutl does", (format) =>
    expectAsEtcdutl("written again", `--write-out=${format}`),
  );

  test("names a file that is missing", async () => {
    expect(await run(kvorumutl, ["hashkv", at("none")])).toMatchObject({
      code: 1,
      err: `Error: stat ${at("none")}: no such file or directory\n`,
    });
  });
});

describe("kvorumctl as etcdctl 3.5", () => {
  const etcdctl = findV2Etcd()?.replace(/etcd$/, "etcdctl");
  const isThere = etcdctl !== undefined && existsSync(etcdctl);

  testUnless(isThere ? undefined : "no etcdctl before 3.6").each([
    "simple",
    "json",
    "fields",
    "table",
  ])("prints a snapshot's status in format %s", async (format) => {
    const words = ["snapshot", "status", snapshot("written"), "-w", format];
    const env = { ETCDCTL_API: "3" };
    const theirs = execFileSync(etcdctl!, words, { env, encoding: "utf8", stdio: "pipe" });
    expect(await run(kvorumctl, words)).toMatchObject({ code: 0, out: theirs });
  });

  test("restores a snapshot, whatever the connection flags say", async () => {
    const words = ["--cacert=none", "snapshot", "restore", snapshot("written")];
    const restored = spawnSync(bin("ctl/bin/kvorumctl"), [...words, "--data-dir", at("restored")]);
    expect(String(restored.stderr)).toMatch(/^Deprecated: .*restored snapshot/s);
    const server = await startEtcd(ETCD, { dataDir: at("restored") });
    onTestFinished(() => server.stop());
    const read = await ctl(server.endpoint, ["get", "a"]);
    expect(read.out).toBe("a\n2\n");
  });
});
