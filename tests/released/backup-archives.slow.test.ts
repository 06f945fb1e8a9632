// The archive has two backups of format 1, a plain and an encrypted one, each with two bases and a
// compaction at revision 30. The hashes are those that the member had returned.

import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { startEmbedded } from "@kvorum/server";
import { expect, test } from "vitest";
import { backupJson } from "../support/backup.ts";

test.each([
  { kind: "plain", revision: 41, hash: 584636295, users: [] },
  { kind: "encrypted", revision: 43, hash: 3465972510, users: ["ann"] },
])("a $kind backup of format 1 is restored", async ({ kind, revision, hash, users }) => {
  const directory = scratchDirectory("released-backup");
  const archive = fileURLToPath(new URL("backup-format-1.tar.xz", import.meta.url));
  execFileSync("tar", ["-C", directory, "-xJf", archive]);
  const key = kind === "encrypted" ? ["--backup-key-file", join(directory, "key")] : [];
  const source = [`file://${join(directory, kind)}`, ...key];
  expect(await backupJson("verify", ...source)).toMatchObject({
    ranges: [{ firstRevision: 1, lastRevision: 43 }],
    comparedBases: 1,
  });
  const dataDir = join(directory, "data");
  const to = ["--data-dir", dataDir, "--bump-revision=0"];
  await backupJson("restore", ...source, "--to-revision", `${revision}`, ...to);

  const server = await startEmbedded({ dataDir });
  const client = new Client({ endpoints: server.endpoints });
  try {
    expect((await client.maintenance.hashKv(0)).hash).toBe(hash);
    expect((await client.lease.timeToLive(7n, { keys: true })).keys.map(String)).toEqual(["key3"]);
    expect((await client.auth.userList()).users).toEqual(users);
  } finally {
    client.close();
    await server.stop();
  }
});
