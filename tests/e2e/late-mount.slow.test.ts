import { createHash, randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { startEmbedded } from "../../packages/server/src/embed.ts";
import { diskEngines } from "../support/engines.ts";

// A link that is pointed elsewhere does to a path what a mount does, and needs no root.
const PLACES = {
  "data directory": "data",
  "WAL directory": "wal",
  store: "data/member/db",
};

function contentOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true }).map((entry) => {
    const path = join(entry.parentPath, entry.name);
    return entry.isFile()
      ? `${path} ${createHash("md5").update(readFileSync(path)).digest("hex")}`
      : path;
  });
}

async function startIn(root: string, backend: string, faults: unknown[] = []) {
  return startEmbedded({
    dataDir: join(root, "data"),
    backend,
    flags: { "wal-dir": join(root, "wal"), "snapshot-count": 5 },
    onFault: (error) => void faults.push(error),
    onLogLine: () => {},
  });
}

const cases = diskEngines().flatMap((backend) =>
  Object.entries(PLACES).map(([place, path]) => ({ backend, place, path })),
);

test.each(cases)(
  "$backend: a volume that is mounted over the $place stays as it is",
  async ({ backend, path }) => {
    const root = scratchDirectory("late-mount");
    const [real, empty] = [join(root, "real"), join(root, "empty")];
    const first = await startIn(real, backend);
    await first.client.kv.put("old", "kept");
    await first.stop();
    const before = contentOf(real);

    const [mountPoint, hidden] = [join(empty, path), join(root, "hidden")];
    mkdirSync(hidden);
    mkdirSync(join(mountPoint, ".."), { recursive: true });
    symlinkSync(hidden, mountPoint);
    const faults: unknown[] = [];
    const second = await startIn(empty, backend, faults);
    const client = second.client;
    const put = () => client.kv.put("new", randomBytes(1_000_000), { timeoutMs: 2_000 });
    await put();
    symlinkSync(join(real, path), `${mountPoint}.next`);
    renameSync(`${mountPoint}.next`, mountPoint);

    // Each of these opens, renames or removes files by their paths. They fail with the member.
    const work = async () => {
      await Promise.allSettled([put(), client.maintenance.defragment({ timeoutMs: 2_000 })]);
      for (let count = 0; count < 80 && faults.length === 0; count++) await put().catch(() => {});
    };
    await work();
    await expect.poll(() => faults.length).toBeGreaterThan(0);
    await Promise.allSettled([second.stop()]);
    expect(contentOf(real)).toEqual(before);
    expect(String(faults[0])).toContain("or a volume was mounted over it");

    rmSync(mountPoint);
    const again = await startIn(real, backend);
    expect(String((await again.client.kv.get("old")).kvs[0]?.value)).toBe("kept");
    await again.stop();
  },
);
