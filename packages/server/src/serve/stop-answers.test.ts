import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { startEmbedded } from "../embed.js";

test("a member that stops sends the rest of a JSON answer first", async () => {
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
