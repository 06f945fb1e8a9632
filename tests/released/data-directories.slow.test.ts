// The archives are data directories of members that were killed, written by the commit that each
// is named after. The .expect beside one says what that member had returned.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { startEmbedded } from "@kvorum/server";
import { expect, test } from "vitest";
import { backupJson } from "../support/backup.ts";
import { takenInTurn } from "../support/turns.ts";

/** Every directory is opened. On these engines, so is what this release has made of it. */
const STARTED_AGAIN = takenInTurn(["lmdb", "leveldb", "sqlite"]);

test.each([
  ["4d62c22", "lmdb", 1],
  ["4d62c22", "leveldb", 1],
  ["4d62c22", "sqlite", 2],
  ["4d62c22", "sqlite?values=zstd", 3],
  ["c4b1d20", "lmdb", 3],
  ["c4b1d20", "leveldb", 3],
  ["c4b1d20", "sqlite", 3],
  ["d7d3420", "lmdb", 1],
  ["d7d3420", "leveldb", 1],
  ["d7d3420", "sqlite", 2],
  ["4279cb6", "lmdb", 1],
  ["4279cb6", "leveldb", 1],
  ["4279cb6", "sqlite", 2],
  ["5fba993", "lmdb", 1],
  ["5fba993", "leveldb", 1],
  ["5fba993", "sqlite", 2],
  ["909ba1b", "lmdb", 1],
  ["909ba1b", "leveldb", 1],
  ["909ba1b", "sqlite", 2],
  ["6da7a84", "lmdb", 1],
  ["6da7a84", "leveldb", 1],
  ["6da7a84", "sqlite", 2],
  ["b35481b", "lmdb", 1],
  ["b35481b", "leveldb", 1],
  ["b35481b", "sqlite", 2],
])("a directory of %s opens whole with %s, at version %i", async (commit, backend, version) => {
  const [engine] = backend.split("?");
  const dataDir = join(unpack(`${commit}-${engine}.tar.xz`), "old");
  const isStartedAgain = backend !== engine || STARTED_AGAIN.includes(backend);
  for (const start of isStartedAgain ? ["first", "second"] : ["first"]) {
    await expectContent(`${commit}-${engine}.expect`, { dataDir, backend, start });
    const text = readFileSync(join(dataDir, "member", "engine.json"), "utf8");
    // A start without values=zstd records that, or version 3 would imply the setting.
    const settings = version === 3 && backend === engine ? "" : undefined;
    expect(JSON.parse(text)).toEqual({ engine, version, settings });
  }
});

test.each(["5fba993", "909ba1b", "6da7a84", "b35481b"])(
  "an encrypted backup of %s is restored whole",
  async (commit) => {
    const backup = join(unpack(`${commit}-lmdb.backup.txz`), "backup");
    const dataDir = join(backup, "old");
    const source = [`file://${join(backup, "archive")}`, "--backup-key-file", join(backup, "key")];
    await backupJson("restore", ...source, "--data-dir", dataDir, "--bump-revision=0");
    await expectContent(`${commit}-lmdb.expect`, { dataDir, backend: "lmdb", start: "first" });
  },
);

const beside = (name: string) => fileURLToPath(new URL(name, import.meta.url));

function unpack(archive: string): string {
  const directory = scratchDirectory("released");
  execFileSync("tar", ["-C", directory, "-xJf", beside(archive)]);
  return directory;
}

async function expectContent(
  expected: string,
  { dataDir, backend, start }: Record<"dataDir" | "backend" | "start", string>,
): Promise<void> {
  const lines = readFileSync(beside(expected), "utf8").trim().split("\n");
  const wanted = Object.fromEntries(lines.map((line) => line.split(" ")));
  const server = await startEmbedded({ dataDir, backend, flags: { name: "old" } });
  const client = new Client({ endpoints: server.endpoints });
  try {
    const { kvs } = await client.kv.get("", { prefix: true });
    expect(kvs, start).toHaveLength(Number(wanted.count));
    expect((await client.maintenance.hashKv(0)).hash, start).toBe(Number(wanted.hashkv));
    const lease = await client.lease.timeToLive(BigInt(`0x${wanted.lease}`), { keys: true });
    expect(lease.keys, start).toHaveLength(1);
    expect((await client.auth.userGet("ann")).roles, start).toContain("reader");
  } finally {
    client.close();
    await server.stop();
  }
}
