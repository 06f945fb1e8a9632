import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, existsSync, mkdirSync, readdirSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createPrng } from "@kvorum/base";
import { scratchDirectory } from "@kvorum/base/testing";
import { beforeAll, describe, expect } from "vitest";
import { KillLoad } from "../support/kill-load.ts";
import { type FileSystemName, LoopDisk, usableFileSystems } from "../support/loop-disk.ts";
import { launchKvorum, startKvorum } from "../support/processes.ts";
import { auth, deleteRange, kv, put, Rpc } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";
import { checkStore } from "../support/store-check.ts";
import { takenInTurn } from "../support/turns.ts";
import { WriteLedger } from "../support/write-ledger.ts";

/**
 * A node whose disk another program fills ends, saying so, and goes on where it stopped once there
 * is space. If it sees that coming, it refuses puts; tests/sim/space.slow.test.ts covers that.
 */

const isRootOnLinux = process.platform === "linux" && process.getuid?.() === 0;
const needsRoot = testUnless(
  isRootOnLinux ? undefined : "a small file system can be mounted only by root on Linux",
);

const DISK_BYTES = 200 << 20;
/** A ballast takes the rest: more than a segment of the log, whose repair keeps a copy beside it. */
const FREE_BYTES = 40 << 20;
const VALUE_BYTES = 50_000;
const FULL_WITHIN_MS = 60_000;
/** It takes space in the WAL, and the alarm NOSPACE does not refuse it. */
const LONG_DELETION = deleteRange({ key: Buffer.alloc(1_000_000, 1) });

/** A small file system for the tests of the calling `describe`. */
function useDisk(fileSystem: FileSystemName | "tmpfs" = "tmpfs"): string {
  const disk = join(scratchDirectory("disk"), "mounted");
  beforeAll(() => {
    if (!isRootOnLinux) return undefined;
    if (fileSystem !== "tmpfs") {
      const loop = new LoopDisk(disk, fileSystem);
      return () => loop.remove();
    }
    mkdirSync(disk);
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${DISK_BYTES}`, "tmpfs", disk]);
    return () => void execFileSync("umount", ["-l", disk]);
  });
  return disk;
}

const usable = usableFileSystems("full disks");
const fileSystems = takenInTurn(["tmpfs" as const, ...usable]);
const cases = takenInTurn(["lmdb", "leveldb", "sqlite", "memory"]).flatMap((engine) =>
  fileSystems.map((fileSystem) => [fileSystem, engine] as const),
);

describe.each(cases)("a full %s under %s", (fileSystem, engine) => {
  const disk = useDisk(fileSystem);

  needsRoot("ends the node, which loses nothing acknowledged and goes on with space", async () => {
    const ballast = join(disk, "ballast");
    const { bavail, bsize } = statfsSync(disk);
    execFileSync("fallocate", ["-l", String(bavail * bsize - FREE_BYTES), ballast]);
    const dataDir = join(disk, "data");
    const ledger = new WriteLedger();

    const node = await startKvorum(engine, { dataDir });
    const rpc = new Rpc(node.endpoint);
    const load = new KillLoad({
      rpc,
      ledger,
      round: 0,
      valueBytes: VALUE_BYTES,
      prng: createPrng(1),
    });
    const timer = setTimeout(() => node.process.kill("SIGKILL"), FULL_WITHIN_MS);
    for (let i = 0; i <= 50; i++) await load.acknowledged();
    fillUp(ballast);
    while (await rpc.call(kv.deleteRange, LONG_DELETION).catch(() => false));
    const code = await node.exited;
    clearTimeout(timer);
    rpc.close();
    await load.stop();
    expect(node.log()).toMatch(/^\{"level":"fatal".*(ENOSPC|no space|NO_SPACE|full).*\}$/im);
    // On this engine the WAL fails first, and its line must not continue one of a library.
    if (engine === "memory") expect(node.log()).toContain('\n\n{"level":"fatal"');
    // Seldom a thread of an engine dies in the exit that follows the line, once in some twenty runs.
    const { signalCode } = node.process;
    if (signalCode !== null) console.log(`${engine}: the exit ended with ${signalCode}`);
    expect(code === 1 || ["SIGABRT", "SIGBUS", "SIGSEGV"].includes(signalCode ?? "")).toBe(true);
    expect(ledger.acknowledged).toBeGreaterThan(50);

    // While the disk is full a start fails as clearly, or serves what is there.
    const again = await launchKvorum(engine, { dataDir });
    const outcome = await Promise.race([again.serving().then(() => "serves"), again.exited]).catch(
      () => again.exited,
    );
    await again.stop();
    expect(["serves", 1]).toContain(outcome);

    rmSync(ballast);
    const healed = await startKvorum(engine, { dataDir });
    const client = new Rpc(healed.endpoint);
    try {
      const checked = await checkStore(client, ledger, undefined);
      const request = put({ key: Buffer.from("after"), value: Buffer.alloc(VALUE_BYTES) });
      const response = await client.call(kv.put, request);
      expect(response.header?.revision).toBe(checked.revision + 1);
    } catch (error) {
      throw new Error(`the healed node failed:\n${healed.log()}`, { cause: error });
    } finally {
      client.close();
      await healed.stop();
    }
  });
});

describe.each(takenInTurn(["lmdb", "leveldb", "sqlite"]))(
  "half of a leader's snapshot that fills the disk",
  (engine) => {
    const disk = useDisk();

    needsRoot(`does not keep ${engine} from starting`, async () => {
      const dataDir = join(disk, "data");
      await (await startKvorum(engine, { dataDir })).stop();
      // As in a copy that left the locks out.
      rmSync(join(dataDir, "member/db/data.000001.mdb-lock"), { force: true });
      const half = join(dataDir, "member/db-00000000000000c80");
      mkdirSync(half);
      fillUp(join(half, "data"));
      await (await startKvorum(engine, { dataDir })).stop();
      expect(existsSync(half)).toBe(false);
    });
  },
);

describe("a disk without a byte left", () => {
  const disk = useDisk();

  // LMDB prints a write that fails as a whole, and does not end the line.
  needsRoot("ends a node on lmdb with a line of the log that stands by itself", async () => {
    const node = await startKvorum("lmdb", { dataDir: join(disk, "data") });
    const rpc = new Rpc(node.endpoint);
    try {
      fillUp(join(disk, "ballast"));
      // The log has its room already: it may be acknowledged before the engine writes it.
      await rpc.call(auth.roleAdd, { name: "r".repeat(30_000) }).catch(() => undefined);
      await node.exited;
    } finally {
      rpc.close();
      await node.stop();
    }
    expect(node.log()).toContain("Write error: No space left on device");
    expect(node.log()).toMatch(/^\{"level":"fatal".*no space is left.*\}$/m);
  });
});

const copyingOnWrite = usable.filter((name) => name === "btrfs");

describe.each(copyingOnWrite)("a %s without a byte left", (fileSystem) => {
  const disk = useDisk(fileSystem);

  for (const engine of ["lmdb", "sqlite"]) {
    needsRoot(`lets ${engine} write to its mapped locks`, () => {
      const backends = new URL("../../packages/backends/src/index.ts", import.meta.url);
      // The view keeps SQLite's checkpoint back until the disk is full.
      const script = `(async () => {
        const engine = await (await import("${backends}")).loadEngine("${engine}");
        const store = await engine.open({ directory: "${engine}" });
        const view = await store.view();
        const key = Buffer.from("key");
        await store.commit([{ bucket: "meta", key, value: Buffer.from("value") }]);
        child_process.execSync("for i in 1 2 3; do dd if=/dev/zero bs=4k >>ballast; sync -f .; done");
        console.log(String(store.get("meta", key)));
        await view.close();
        await store.close();
      })()`;
      const { signal, stdout, stderr } = spawnSync(process.execPath, ["-e", script], { cwd: disk });
      rmSync(join(disk, "ballast"), { force: true });
      execFileSync("sync", ["-f", disk]);
      expect([signal, String(stdout)], String(stderr)).toEqual([null, "value\n"]);
    });
  }
});

function fillUp(file: string): void {
  for (const bytes of [1 << 20, 4096]) {
    const piece = Buffer.alloc(bytes, 1);
    try {
      for (;;) appendFileSync(file, piece);
    } catch (error) {
      expect((error as NodeJS.ErrnoException).code).toBe("ENOSPC");
    }
  }
}

describe("a full disk under kvorumctl", () => {
  const disk = useDisk();

  needsRoot("ends a snapshot, whose file is named and removed", async () => {
    execFileSync("fallocate", ["-l", String(DISK_BYTES - 8_192), join(disk, "ballast")]);
    const node = await startKvorum("memory");
    const tool = fileURLToPath(new URL("../../packages/ctl/bin/kvorumctl.js", import.meta.url));
    const file = join(disk, "a.snap");
    const { stderr } = spawnSync(tool, ["--endpoints", node.endpoint, "snapshot", "save", file]);
    await node.stop();
    const text = `could not write snapshot: write ${file}.part: no space left on device`;
    expect(String(stderr)).toContain(text);
    expect(readdirSync(disk)).toEqual(["ballast"]);
  });
});

describe("a disk that another program fills", () => {
  const disk = useDisk();

  needsRoot("leaves the log the segment that it has set aside", async () => {
    const dataDir = join(disk, "data");
    const node = await startKvorum("memory", { dataDir });
    const rpc = new Rpc(node.endpoint);
    const request = put({ key: Buffer.from("key"), value: Buffer.alloc(1_000_000, 1) });
    const putMegabytes = async (count: number) => {
      for (let i = 0; i < count; i++) await rpc.call(kv.put, request);
    };
    try {
      await putMegabytes(66);
      expect(() => appendFileSync(join(disk, "ballast"), Buffer.alloc(DISK_BYTES))).toThrow(
        "ENOSPC",
      );
      for (let i = 0; i < 30; i++) await rpc.call(kv.deleteRange, LONG_DELETION);
    } finally {
      rpc.close();
      node.process.kill("SIGKILL");
      await node.exited;
    }
  });
});
