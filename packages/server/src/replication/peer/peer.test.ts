import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { areConnected, type LogLine, TestCluster } from "./testing/test-cluster.ts";

const cluster = new TestCluster();
afterEach(() => cluster.stop());

async function connectedPair() {
  const pair = [await cluster.start({ id: 1n }), await cluster.start({ id: 2n })] as const;
  cluster.introduce(pair);
  await expect.poll(() => areConnected(pair)).toBe(true);
  return pair;
}

/** @returns its URL, and a function that waits until it has served two more dials of each stream */
async function proxy(serve: RequestListener) {
  let dials = 0;
  const server = createServer((request, response) => {
    if (request.url?.startsWith("/raft/stream/")) dials++;
    serve(request, response);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as { port: number }).port}`;
  const redialed = async () => {
    dials = 0;
    await expect.poll(() => dials).toBeGreaterThanOrEqual(4);
  };
  return { url, redialed };
}

test("a peer whose port is closed is lost", async () => {
  const [one, two] = await connectedPair();
  two.listener.close();
  await two.transport.stop();
  await expect.poll(() => one.host.lost).toEqual([2n]);
});

test.each<[string, RequestListener, bigint[]]>([
  ["a proxy that closes is lost, once", ({ socket }) => socket.destroy(), [2n]],
  ["a proxy that says 502 is lost, once", (_, response) => response.writeHead(502).end(), [2n]],
  [
    "its own refusal is not lost",
    (_, response) => response.writeHead(404, { "X-Server-Version": "3.7.1" }).end(),
    [],
  ],
])("a peer behind %s", async (_, serve, lost) => {
  const [one, two] = await connectedPair();
  const { url, redialed } = await proxy(serve);
  one.transport.updatePeer(2n, [url]);
  await two.transport.stop();
  await redialed();
  await expect.poll(() => one.host.lost).toEqual(lost);
});

test("a peer that can't be dialed is lost only when its own streams end", async () => {
  const [one, two] = [await cluster.start({ id: 1n }), await cluster.start({ id: 2n })];
  const { url, redialed } = await proxy(({ socket }) => socket.destroy());
  one.transport.addPeer(2n, [url]);
  two.transport.addPeer(1n, [one.url]);
  const isEstablished = ({ message }: LogLine) => message.startsWith("established");
  await expect.poll(() => one.log.filter(isEstablished).length).toBe(2);
  await redialed();
  expect(one.host.lost).toEqual([]);
  await two.transport.stop();
  await expect.poll(() => one.host.lost).toEqual([2n]);
});
