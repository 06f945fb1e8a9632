import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { json } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { Fairness } from "../../api/v2/fairness.ts";
import { startEmbedded } from "../../embed.ts";
import { ReadIndexQueue } from "../../replication/consensus/read-index.ts";

test("a member that stops sends the rest of a JSON response first", async () => {
  const node = await startEmbedded({ backend: "memory" });
  onTestFinished(() => node.stop());
  const ask = async (method: string, body: object) => {
    const url = `http://${node.endpoints[0]}/v3/kv/${method}`;
    const asking = request(url, { method: "POST", agent: false }).end(JSON.stringify(body));
    return ((await once(asking, "response")) as [IncomingMessage])[0];
  };
  const value = Buffer.alloc(1_000_000).toString("base64");
  for (let i = 0; i < 14; i++) await json(await ask("put", { key: btoa(`k${i}`), value }));
  const unread = await ask("range", { key: btoa("k"), range_end: btoa("l") });
  const stopped = node.stop();
  await Promise.race([stopped, delay(200)]);
  expect(await json(unread)).toMatchObject({ count: "14" });
  await stopped;
});

test("a member that stops responds to the v2 change that it has begun", async () => {
  const node = await startEmbedded({ backend: "memory", flags: { "enable-v2": "true" } });
  onTestFinished(() => node.stop());
  const { added } = Fairness.prototype;
  const spy = vi.spyOn(Fairness.prototype, "added");
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementationOnce(function (this: Fairness, ...given) {
    queueMicrotask(() => void node.stop());
    return added.apply(this, given);
  });
  const put = await fetch(`http://${node.endpoints[0]}/v2/keys/k?value=v`, { method: "PUT" });
  expect(put.status).toBe(201);
});

test("a probe that waits for a quorum is told of the stop", async () => {
  const node = await startEmbedded({ backend: "memory" });
  onTestFinished(() => node.stop());
  const url = `http://${node.endpoints[0]}`;
  const absentVoter = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  onTestFinished(() => void absentVoter.close());
  await once(absentVoter, "listening");
  const { port } = absentVoter.address() as AddressInfo;
  const body = JSON.stringify({ peerURLs: [`http://127.0.0.1:${port}`] });
  expect((await fetch(`${url}/v3/cluster/member/add`, { method: "POST", body })).status).toBe(200);
  const waits = vi.spyOn(ReadIndexQueue.prototype, "wait");
  onTestFinished(() => waits.mockRestore());
  const probe = fetch(`${url}/readyz`);
  await expect.poll(() => waits.mock.calls.length).toBeGreaterThan(0);
  await node.stop();
  expect(await (await probe).text()).toContain("server stopped");
});
