import { endChildren } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { kvorumOn, TestCluster } from "./cluster.ts";
import { startKvorum } from "./processes.ts";

test("servers that a test has left behind are ended", async () => {
  const server = await startKvorum("memory");
  const cluster = await TestCluster.start({ programs: [kvorumOn("memory")] });
  await endChildren();
  expect(server.process.signalCode).toBe("SIGKILL");
  expect(cluster.running()).toEqual([]);
  await cluster.stop();
});
