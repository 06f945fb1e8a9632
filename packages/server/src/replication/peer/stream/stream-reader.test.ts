import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { SimulatedClock } from "@kvorum/base";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { TestCluster } from "../testing/test-cluster.ts";

const cluster = new TestCluster();
afterEach(() => cluster.stop());

test("a stream that gets its response late has the whole time-out for its first message", async () => {
  const held: ServerResponse[] = [];
  const starting = createServer(({ url }, response) => {
    if (url?.startsWith("/raft/stream/")) held.push(response);
  });
  await once(starting.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => starting.close().closeAllConnections());
  const clock = new SimulatedClock();
  const { transport, log } = await cluster.start({ id: 1n, clock });
  transport.addPeer(2n, [`http://127.0.0.1:${(starting.address() as AddressInfo).port}`]);
  const count = (text: string) => log.filter(({ message }) => message.startsWith(text)).length;
  await expect.poll(() => held.length).toBe(2);
  await clock.run(4_000);
  for (const one of held) one.writeHead(200, { "X-Server-Version": "3.7.1" }).flushHeaders();
  await expect.poll(() => count("established")).toBe(2);
  await clock.run(4_000);
  // A loss needs a few turns to be logged.
  await expect(vi.waitUntil(() => count("lost") > 0, 300)).rejects.toThrow();
  await clock.run(4_000);
  await expect.poll(() => count("lost")).toBe(2);
});
