import { rmSync } from "node:fs";
import { scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { expect, test } from "vitest";
import { startEmbedded } from "../../packages/server/src/embed.ts";
import { startKvorum } from "../support/processes.ts";

test("a member whose data directory is removed ends, and acknowledges no more", async () => {
  // An engine that has files may notice it first, and say so in its own words.
  const node = await startKvorum("memory");
  try {
    rmSync(node.dataDir, { recursive: true });
    await expect.poll(() => node.process.exitCode).toBe(1);
    expect(node.log()).toContain("was removed or moved while this member ran");
  } finally {
    await node.stop("SIGKILL");
  }
});

test("an embedded member keeps its directory when the program changes its own", async () => {
  const before = process.cwd();
  const faults: unknown[] = [];
  let log = "";
  process.chdir(scratchDirectory("relative"));
  const server = await startEmbedded({
    dataDir: "data",
    flags: { "snapshot-count": 2 },
    onFault: (error) => void faults.push(error),
    onLogLine: (line) => (log += line),
  }).finally(() => process.chdir(before));
  const client = new Client({ endpoints: [...server.endpoints] });
  try {
    const saved = () => log.split("saved snapshot to disk").length - 1;
    for (const first = saved(); faults.length === 0 && saved() < first + 2;)
      await client.kv.put("k", "");
    expect(faults).toEqual([]);
  } finally {
    await client.close();
    await server.stop();
  }
});
