import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { loadEngine } from "@kvorum/backends";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import { reservePort, scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { restoreSnapshot } from "../../data-dir/snapshot/restore-snapshot.ts";
import { useSmallSegments } from "../../data-dir/testing/small-segments.ts";
import { startEmbedded } from "../../embed.ts";

useSmallSegments();

/** @returns the data directory of a sole member that was restored without a credible time */
async function restoreMember(): Promise<string> {
  const directory = await scratchDirectory("health");
  const [file, dataDir] = [join(directory, "snapshot.db"), join(directory, "data")];
  await using source = await startEmbedded({ backend: "memory" });
  const chunks = await Array.fromAsync(source.client.maintenance.snapshot(), ({ blob }) => blob);
  await writeFile(file, chunks);
  await restoreSnapshot({
    fs: nodeFileSystem,
    file,
    dataDir,
    engine: await loadEngine("lmdb"),
    name: "default",
    initialCluster: "default=http://127.0.0.1:1",
    initialAdvertisePeerUrls: ["http://127.0.0.1:1"],
    initialClusterToken: "t",
    skipHashCheck: false,
    bumpRevision: 0,
    markCompacted: false,
    jumps: true,
  });
  return dataDir;
}

test("a restored member that waits for its clock is alive and not ready, and says why", async () => {
  const dataDir = await restoreMember();
  let wallMs = Date.UTC(2001, 0, 1);
  const clock = vi.spyOn(nodeClock, "wallMs").mockImplementation(() => wallMs);
  onTestFinished(() => clock.mockRestore());
  const url = `http://127.0.0.1:${await reservePort()}`;
  const ask = async (path: string) => {
    const response = await fetch(url + path);
    return `${response.status} ${await response.text()}`;
  };
  let log = "";
  const starting = startEmbedded({
    dataDir,
    flags: { "listen-metrics-urls": url },
    onLogLine: (line) => (log += line),
  });
  onTestFinished(async () => {
    wallMs = Date.UTC(2027, 0, 1);
    await (await starting).stop();
  });
  await expect.poll(() => log).toContain("the clock shows 2001");
  expect(await ask("/livez")).toMatch(/^200/);
  expect(await ask("/readyz")).toMatch(/^503.*the clock shows 2001/s);
  expect(await ask("/health")).toMatch(/^503.*the clock shows 2001/s);
  expect(await ask("/metrics")).toMatch(/^kvorum_serving 0$/m);

  wallMs = Date.UTC(2027, 0, 1);
  await starting;
  expect(await ask("/readyz")).toBe("200 ok\n");
  expect(await ask("/metrics")).toMatch(/^kvorum_serving 1$/m);
});
