// A call on a share that hangs never returns, so the event loop must make none.
import fs, { writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEmbedded } from "../../packages/server/src/embed.ts";

const BY_PATH = [
  "statSync",
  "lstatSync",
  "statfsSync",
  "existsSync",
  "accessSync",
  "realpathSync",
  "readdirSync",
  "openSync",
  "readFileSync",
  "writeFileSync",
  "mkdirSync",
  "renameSync",
  "linkSync",
  "unlinkSync",
  "rmSync",
] as const;

/** @returns a function that lists the synchronous calls of this thread within `directory` since now */
function watchCalls(directory: string): () => string[] {
  const spies = BY_PATH.map((name) => ({ name, spy: vi.spyOn(fs, name) }));
  syncBuiltinESMExports();
  onTestFinished(() => {
    for (const { spy } of spies) spy.mockRestore();
    syncBuiltinESMExports();
  });
  return () =>
    spies
      .flatMap(({ name, spy }) => spy.mock.calls.map(([path]) => `${name} ${path}`))
      .filter((call) => call.includes(directory));
}

test("a member that takes writes calls nothing synchronously in its directories, backup and limits", async () => {
  const share = scratchDirectory("share");
  const limits = join(share, "limits.yaml");
  writeFileSync(limits, "prefixes: {}");
  let log = "";
  const url = "https://127.0.0.1:0";
  await using member = await startEmbedded({
    backend: "sqlite",
    dataDir: join(share, "data"),
    flags: {
      "wal-dir": join(share, "wal"),
      "backup-url": `file://${share}/backup`,
      "limits-file": limits,
      "listen-client-urls": url,
      "advertise-client-urls": url,
      "auto-tls": true,
      "snapshot-count": 5,
    },
    onLogLine: (line) => (log += line),
  });
  await expect.poll(() => log).toContain("began a backup timeline");
  writeFileSync(limits, "prefixes: { a: { keys: 1 } }");
  const calls = watchCalls(share);
  log = "";
  // Reading the limits takes two of their checks, and the directories are checked more often.
  for (const line of ["read the limits file", "saved snapshot to disk"])
    await expect.poll(() => member.client.kv.put("key", "value").then(() => log)).toContain(line);
  // This lists the certificates.
  await member.client.diagnostics.selfCheck();
  expect(new Set(calls())).toEqual(new Set());
});
