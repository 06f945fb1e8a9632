import { execFileSync } from "node:child_process";
import { cpSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { Client, op } from "@kvorum/client";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { kvorumctl } from "../../packages/ctl/src/ctl/kvorumctl-tool.ts";
import { memorySink, run } from "../../packages/ctl/src/test-support.ts";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import type { Program } from "../support/cluster-member.ts";
import { copyDirectory } from "../support/copy-directory.ts";
import { DEADLINE_MS } from "../support/deadline.ts";
import { base64, ctlAt, datedWrite, stateOf } from "../support/on-call.ts";
import { findEtcd } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";

async function start(program: Program, args: string[] = []) {
  const cluster = await TestCluster.start({ programs: [program], args });
  const member = cluster.at(0);
  const client = new Client({ endpoints: [member.endpoint] });
  const stop = async () => {
    client.close();
    await cluster.stop("SIGKILL");
  };
  return { member, client, kv: client.kv, ctl: ctlAt(member.endpoint), stop };
}

type Node = Awaited<ReturnType<typeof start>>;

/** Puts `count` keys, and deletes them. @returns the revision before the deletion */
async function lose({ kv }: Node, prefix: string, count: number, value = "v") {
  await Promise.all(Array.from({ length: count }, (_, i) => kv.put(`${prefix}${i}`, value)));
  return (await kv.delete(prefix, { prefix: true })).header.revision - 1;
}

/** The words that a shell makes of the last command in `text`. */
function pasted(text: string): string[] {
  const command = [...text.matchAll(/^ {2}(kvorumctl .*)$/gm)].at(-1)![1];
  const script = `kvorumctl() { printf '%s\\0' "$@"; }; ${command}`;
  return execFileSync("bash", ["-c", script], { encoding: "utf8" }).split("\0").slice(0, -1);
}

/** A printed command has no time-outs, and a starved member would miss the defaults. */
function runPatiently(words: readonly string[]) {
  const limit = `${DEADLINE_MS}ms`;
  const env = { KVORUMCTL_COMMAND_TIMEOUT: limit, KVORUMCTL_DIAL_TIMEOUT: limit };
  return run(kvorumctl, words, { env });
}

/** A sink that calls `act` when `text` is printed. */
function sinkThat(text: string, act: () => void) {
  const sink = memorySink();
  const write = (bytes: string) => {
    if (bytes.includes(text)) act();
    sink.write(bytes);
  };
  return { ...sink, write };
}

const etcd = findEtcd();
const SMALL_LIMITS = ["--max-txn-ops=20", "--max-request-bytes=200000"];

describe.each(["kvorum", "etcd"])("against %s", (kind) => {
  const isMissing = kind === "etcd" && etcd === undefined;
  const each = testUnless(isMissing ? "no etcd on PATH or in KVORUM_TEST_ETCD" : undefined);
  let node: Node;
  beforeAll(async () => {
    if (isMissing) return;
    node = await start(kind === "etcd" ? { kind, path: etcd! } : kvorumOn("lmdb"), SMALL_LIMITS);
    return node.stop;
  });

  each("du gives the same live sizes", async () => {
    await Promise.all(Array.from({ length: 40 }, (_, i) => node.kv.put(`/du/a/${i + 10}`, "x")));
    await node.kv.put("/du/big", "x".repeat(5_000));
    const { prefixes, total } = await node.ctl.json("du", "/du/");
    expect(prefixes).toMatchObject([
      { prefix: base64("/du/big"), keys: 1, live_bytes: 5_035 },
      { prefix: base64("/du/a/"), keys: 40, live_bytes: 1_440 },
    ]);
    expect(total.history_bytes).toBe(kind === "etcd" ? undefined : 0);
    if (kind !== "etcd") return;
    expect((await node.ctl.text(["history", "k"])).err).toContain("watch --rev");
    expect((await node.ctl.text(["revert", "k", "--to-time=1m"])).err).toContain("--to-revision");
  });

  each("revert shows its plan, asks, keeps leases, and skips those that are gone", async () => {
    const { kv, client, ctl } = node;
    const [alive, gone] = [await client.lease.grant(600), await client.lease.grant(600)];
    await kv.put("/r/alive", "1", { lease: alive.ID });
    await kv.put("/r/gone", "1", { lease: gone.ID });
    const { revision } = (await kv.put(Buffer.from("/r/\xff\x1b[2J", "latin1"), "1")).header;
    await kv.delete("/r/", { prefix: true });
    await client.lease.revoke(gone.ID);
    await kv.put("/r/new ", "2");
    const words = ["revert", "/r/", "--prefix", `--to-revision=${revision}`];
    const before = await stateOf(client, "/r/");
    const unasked = await ctl.text(words, { stdin: "y\n" });
    expect(unasked.out.split("\n").slice(1)).toEqual([
      "  create /r/alive",
      "  skip   /r/gone (its lease is gone)",
      '  delete "/r/new "',
      '  create "/r/\\xff\\x1b[2J"',
      "Plan: 2 to create, 0 to update, 1 to delete, 1 skipped, in one transaction.",
      "",
    ]);
    const refused = await ctl.text(words, { stdin: "n\n", openInput: "terminal" });
    expect([unasked.code, refused.code, await stateOf(client, "/r/")]).toEqual([1, 1, before]);
    expect((await ctl.text(words, { stdin: "y\r\n", openInput: "terminal" })).code).toBe(0);
    const old = await stateOf(client, "/r/", revision);
    expect(await stateOf(client, "/r/")).toEqual(old.filter(([key]) => key !== "/r/gone"));
    expect((await ctl.text(words)).out).toContain("Nothing to revert, 1 skipped.");
  });

  each("revert fits the server's limits, and reports a concurrent change", async () => {
    const revision = await lose(node, "/many/", 50, "x".repeat(30_000));
    const words = ["revert", "--prefix", "/many/", `--to-revision=${revision}`];
    const planned = await node.ctl.text(words);
    expect(planned.out).toMatch(/needs at least \d+ transactions/);
    await node.kv.put("/many/7", "newer");
    const { code, out } = await runPatiently(["-wjson", ...pasted(planned.err)]);
    expect([code, JSON.parse(out)]).toMatchObject([
      1,
      { not_written: [{ key: base64("/many/7"), reason: "conflict" }], result: { written: 49 } },
    ]);
    expect(String((await node.kv.get("/many/7")).kvs[0]!.value)).toBe("newer");
  });

  each.each(["-a 'b' $(echo c)/", "=\x1b\n'\\ü/"])(
    "an interrupted revert of %j resumes",
    async (prefix) => {
      const revision = await lose(node, prefix, 50);
      let checks = 0;
      const interrupted = Object.defineProperty({}, "aborted", { get: () => ++checks > 30 });
      const words = ["revert", "--prefix", "--yes", `--to-revision=${revision}`, "--", prefix];
      const first = await node.ctl.text(words, { interrupted: interrupted as AbortSignal });
      expect([first.code, (first.out + first.err).includes("\x1b")]).toEqual([5, false]);
      expect((await stateOf(node.client, prefix)).length).toSatisfy((n: number) => n > 0 && n < 50);
      expect((await runPatiently(pasted(first.err))).code).toBe(0);
      expect(await stateOf(node.client, prefix)).toEqual(
        await stateOf(node.client, prefix, revision),
      );
    },
  );

  each("a compaction before or during a revert gets a clear error", async () => {
    const revision = await lose(node, "/c/", 3);
    const words = ["revert", "--prefix", "/c/", `--to-revision=${revision}`, "-y", "-wjson"];
    const url = `${node.member.clientUrl}/v3/kv/compaction`;
    const script = `fetch("${url}", { method: "POST", body: '{"revision":${revision + 1}}' })`;
    const stdout = sinkThat('"plan"', () => execFileSync(process.execPath, ["-e", script]));
    const during = await node.ctl.text(words, { stdout: stdout as never });
    expect(JSON.parse(during.out).result).toMatchObject({ finished: false, written: 0 });
    for (const { code, err } of [during, await node.ctl.text(words)]) {
      expect([code, err]).toEqual([1, expect.stringContaining(`${revision} has been compacted`)]);
    }
  });
});

describe("against one member", () => {
  let node: Node;
  beforeAll(async () => {
    node = await start(kvorumOn("lmdb"), ["--bcrypt-cost=4", "--quota-backend-bytes=4000000"]);
  });
  afterAll(() => node.stop());

  test.each([
    ["du a b", "at most one argument"],
    ["du --depth=0", "--depth is 0"],
    ["du --limit=1001", "from 0 to 1000"],
    ["du -wprotobuf", "not supported"],
    ["history", "needs one argument"],
    ["revert k", "either --to-revision"],
    ["revert k --to-revision=1 --to-time=1m", "either --to-revision"],
    ["revert k --to-time=yesterday", "is no time"],
    ["revert k --to-time=1h", "record of times begins later"],
    ["revert k --to-time=2999-01-01T00:00:00Z", "in the future"],
    ["revert k --to-revision=99999", "in the future"],
    ["revert k --to-revision=1 --resume=x", "doesn't fit"],
    ["history --escaped a\\q", "can't read the key a\\q"],
    ['revert --escaped "" --to-revision=1', "needs one argument"],
    ["r nonsense", "kvorumctl role"],
  ])("%s is refused: %s", async (line, text) => {
    const { code, err } = await node.ctl.text(line.split(" "));
    expect([code > 0, err]).toEqual([true, expect.stringContaining(text)]);
  });

  test.each([[[]], [["--hex"]]])(
    "history and revert take any key as du %j prints it",
    async (flags) => {
      const key = Buffer.concat([Buffer.from('/bin/ü\u200b"\\x41 \0\n'), Buffer.of(0xff)]);
      const { revision } = (await node.kv.put(key, "old")).header;
      await node.kv.put(key, "new");
      const { out } = await node.ctl.text(["du", "/bin/", ...flags]);
      const [, name = ""] = /LARGEST KEYS\n.* B {2}(.*)/.exec(out) ?? [];
      expect(out).toContain("--escaped");
      expect((await node.ctl.text(["history", name])).out).toContain("add --escaped");
      const { versions } = await node.ctl.json("history", name, "--escaped");
      expect(versions[1]).toMatchObject({ revision });
      expect((await node.ctl.json("du", name, "--escaped")).total.keys).toBe(1);
      const planned = await node.ctl.text([
        "revert",
        name,
        "--escaped",
        `--to-revision=${revision}`,
      ]);
      expect((await runPatiently(pasted(planned.err))).code).toBe(0);
      expect(String((await node.kv.get(key)).kvs[0]!.value)).toBe("old");
    },
  );

  test("history pages through all versions, and shows values as text", async () => {
    await Promise.all(Array.from({ length: 1_050 }, () => node.kv.put("hot", "a\x07")));
    await node.kv.delete("hot");
    const { versions, more } = await node.ctl.json("history", "hot", "--limit=0");
    expect([versions.length, more, versions[0].deleted]).toEqual([1_051, false, true]);
    expect(versions.at(-1)).toMatchObject({ version: 1, value_bytes: 2 });
    const { out } = await node.ctl.text(["history", "hot", "--limit=2", "--values"]);
    expect(out).toMatch(/deleted {2}-\n.* 1050 +2 B +- +updated {2}"a\\a"\nThere are older/);
  });

  test("a user learns nothing of keys that they may not read", async () => {
    const { auth } = node.client;
    await node.kv.txn({
      success: ["/p/mine/a", "/p/one", "/p/secret"].map((key) => op.put(key, "")),
    });
    for (const name of ["root", "ann"]) {
      await auth.userAdd(name, "hush");
      await auth.roleAdd(name);
      await auth.userGrantRole(name, name);
    }
    await node.ctl.text(["role", "grant-permission", "ann", "readwrite", "/p/mine/", "--prefix"]);
    await node.ctl.text(["role", "grant-permission", "ann", "read", "/p/one"]);
    await node.ctl.text(["role", "grant-permission", "ann", "write", "/p/secret"]);
    await auth.enable();
    onTestFinished(async () => void (await node.ctl.text(["--user=root:hush", "auth", "disable"])));
    const asAnn = (line: string) => node.ctl.text(["--user=ann:hush", ...line.split(" ")]);
    expect(await node.ctl.json("--user=ann:hush", "du", "--depth=2")).toMatchObject({
      partial: true,
      total: { keys: 2 },
      prefixes: [{ prefix: base64("/p/mine/") }, { prefix: base64("/p/one") }],
    });
    expect(await node.ctl.json("--user=ann:hush", "du", "/p/mine/")).toMatchObject({
      partial: false,
    });
    for (const line of ["du /p/s", "history /p/secret", "revert /p/ --prefix --to-revision=1"]) {
      expect(await asAnn(line)).toMatchObject({ out: "", err: expect.stringContaining("denied") });
    }
    for (const line of ["du", "history /p/one", "revert k --to-time=1s"]) {
      expect((await node.ctl.text(line.split(" "))).err).toContain("user name is empty");
    }
    const { err } = await asAnn("revert /p/mine/ --prefix --to-revision=1");
    expect([pasted(err).includes("--user=ann"), err.includes("hush")]).toEqual([true, false]);
  });

  test("du promises of a compaction what it then frees", async () => {
    await lose(node, "/gone/old/", 5);
    const revision = (await lose(node, "/gone/new/", 10)) + 1;
    const before = await node.ctl.json("du", "/gone/");
    expect((await node.ctl.text(["du", "/gone/"])).out).toContain("in 20 old records");
    await node.ctl.text(["compaction", "--physical", String(revision)]);
    const { total } = await node.ctl.json("du", "/gone/");
    expect([total.revisions, total.history_bytes]).toEqual([10, before.retained_bytes]);
    const { out } = await node.ctl.text(["du", "/gone/"]);
    expect(out).toContain(`already compacted at revision ${revision}.\n`);
    expect(out).toContain("in 10 tombstones");
    await node.kv.put("next", "");
    expect((await node.ctl.text(["du", "/gone/"])).out).toMatch(
      /in 10 old records of these keys.\n$/,
    );
  });

  test("times survive a kill, a conversion and a torn file, but not a rollback", async () => {
    const { member, client, kv } = node;
    const file = join(member.spec.dataDir, "member", "revision-times");
    const copy = `${member.spec.dataDir}-copy`;
    const restart = async (signal: NodeJS.Signals, meanwhile = () => {}) => {
      await member.stop(signal);
      meanwhile();
      member.launch();
      await member.serving();
    };
    const timeOf = async (key: string) => (await node.ctl.json("history", key)).versions[0].time;
    const kept = await datedWrite(client, () => kv.put("kept", ""));
    await restart("SIGTERM", () => copyDirectory(member.spec.dataDir, copy));
    const undone = await datedWrite(client, () => kv.put("undone", ""));
    await restart("SIGTERM", () => {
      cpSync(file, join(copy, "member", "revision-times"));
      copyDirectory(copy, member.spec.dataDir);
    });
    expect((await client.diagnostics.revisionTimes([undone.revision])).timesMs).toEqual([0n]);
    await restart("SIGKILL", () => {
      Object.assign(member.spec, { program: kvorumOn("leveldb") });
    });
    expect([member.log.includes("conver"), await timeOf("kept")]).toEqual([true, kept.time]);
    await restart("SIGTERM", () => truncateSync(file, 7));
    expect((await node.ctl.text(["history", "kept"])).out).toContain("unknown");
  });

  test("du works under NOSPACE, where revert says how to resume", async () => {
    const revision = await lose(node, "/lost/", 1);
    const fill = async () => {
      for (;;) await node.kv.put("/full/k", crypto.getRandomValues(new Uint8Array(60_000)));
    };
    await expect(fill()).rejects.toThrow("space exceeded");
    const { out } = await node.ctl.text(["du"]);
    expect(out).toMatch(/^SHARE.*\n +(9\d|100)% +1 .* \/full\/\n.*would free \d\.\d MB/s);
    const { err } = await node.ctl.text(["revert", "/lost/0", `--to-revision=${revision}`, "-y"]);
    expect(err).toMatch(/space exceeded\n.*To resume it:\n {2}kvorumctl/);
  });
});
