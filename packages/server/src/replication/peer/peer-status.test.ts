import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { MessageType } from "@kvorum/raft";
import { expect, onTestFinished, test, vi } from "vitest";
import { messageOf } from "./testing/messages.ts";
import { TestCluster } from "./testing/test-cluster.ts";

test("a joining member, which refuses streams, counts as reachable until it is gone", async () => {
  const cluster = new TestCluster();
  onTestFinished(() => cluster.stop());
  const { transport, log } = await cluster.start({ id: 1n });
  const joining = await cluster.start({ id: 2n });
  transport.addPeer(2n, [joining.url]);
  await expect.poll(() => transport.respondingSinceMs(2n)).toBeDefined();
  const sinceMs = transport.respondingSinceMs(2n);
  await vi.waitFor(() => {
    transport.send([messageOf({ type: MessageType.Heartbeat, from: 1n, to: 2n, term: 3 })]);
    const losses = log.filter(({ message }) => message.startsWith("peer became inactive"));
    expect(losses.length).toBeGreaterThan(1);
  });
  expect(transport.respondingSinceMs(2n)).toBe(sinceMs);
  joining.listener.close();
  await expect.poll(() => transport.respondingSinceMs(2n)).toBeUndefined();
});

test("a proxy that responds for a member that is down does not make it reachable", async () => {
  let refusals = 0;
  const proxy = createServer((request, response) => {
    if (request.url?.startsWith("/raft/stream/")) refusals++;
    response.writeHead(502).end();
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const cluster = new TestCluster();
  onTestFinished(async () => {
    await cluster.stop();
    proxy.close();
  });
  const { transport } = await cluster.start({ id: 1n });
  transport.addPeer(2n, [`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`]);
  await expect.poll(() => refusals).toBeGreaterThan(4);
  expect(transport.respondingSinceMs(2n)).toBeUndefined();
});
