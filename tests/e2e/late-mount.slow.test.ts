import { randomBytes } from "node:crypto";
import { mkdirSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { startEmbedded } from "../../packages/server/src/embed.ts";
import { copyDirectory } from "../support/copy-directory.ts";
import { diskEngines } from "../support/engines.ts";
import { fingerprintOf } from "../support/etcd-adoption.ts";
import { onceEach } from "../support/once-each.ts";
import { takenInTurn } from "../support/turns.ts";

// A link that is pointed elsewhere does to a path what a mount does, and needs no root.
const PLACES = {
  "data directory": "data",
  "WAL directory": "wal",
  store: "data/member/db",
};

async function startIn(root: string, backend: string, faults: unknown[] = []) {
  return startEmbedded({
    dataDir: join(root, "data"),
    backend,
    flags: { "wal-dir": join(root, "wal"), "snapshot-count": 5 },
    onFault: (error) => void faults.push(error),
    onLogLine: () => {},
  });
}

const stoppedMember = onceEach(async (backend: string) => {
  const root = scratchDirectory("stopped");
  const member = await startIn(root, backend);
  await member.client.kv.put("old", "kept");
  await member.stop();
  return root;
});

// Each engine reaches its store in its own way. The other places are the member's concern.
const ENGINES = diskEngines();
const cases = Object.entries(PLACES).flatMap(([place, path]) =>
  (place === "store" ? ENGINES : takenInTurn(ENGINES)).map((backend) => ({ backend, place, path })),
);

test.each(cases)(
  "$backend: a volume that is mounted over the $place stays as it is",
  async ({ backend, path }) => {
    const root = scratchDirectory("late-mount");
    const [real, empty] = [join(root, "real"), join(root, "empty")];
    copyDirectory(await stoppedMember(backend), real);
    const before = fingerprintOf(real);

    const [mountPoint, hidden] = [join(empty, path), join(root, "hidden")];
    mkdirSync(hidden);
    mkdirSync(join(mountPoint, ".."), { recursive: true });
    symlinkSync(hidden, mountPoint);
    const faults: unknown[] = [];
    const second = await startIn(empty, backend, faults);
    const client = second.client;
    await client.kv.put("new", randomBytes(1_000_000));
    symlinkSync(join(real, path), `${mountPoint}.next`);
    renameSync(`${mountPoint}.next`, mountPoint);

    // Each of these opens, renames or removes files by their paths. They fail with the member.
    const put = () => client.kv.put("new", randomBytes(1_000_000), { timeoutMs: 2_000 });
    const work = async () => {
      await Promise.allSettled([put(), client.maintenance.defragment({ timeoutMs: 2_000 })]);
      for (let count = 0; count < 80 && faults.length === 0; count++) await put().catch(() => {});
    };
    await work();
    await expect.poll(() => faults.length).toBeGreaterThan(0);
    await Promise.allSettled([second.stop()]);
    expect(fingerprintOf(real)).toEqual(before);
    expect(String(faults[0])).toContain("or a volume was mounted over it");

    rmSync(mountPoint);
    const again = await startIn(real, backend);
    expect(String((await again.client.kv.get("old")).kvs[0]?.value)).toBe("kept");
    await again.stop();
  },
);
