import { expect } from "vitest";
import {
  type OpenOptions,
  openWebSocket,
} from "../../packages/server/src/api/gateway/testing/open-websocket.ts";
import { isBefore37 } from "../support/etcd-release.ts";
import { findEtcd, startEtcd, startKvorum } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";

/** The same conversations over WebSocket with a Kvorum node and with a real etcd. */

const etcd = findEtcd();
const reason = etcd === undefined ? "no etcd" : isBefore37() ? "etcd is before 3.7" : undefined;

const CREATE = '{"create_request":{"key":"YQ==","start_revision":1}}';
const OF_THE_CLUSTER = ["cluster_id", "member_id", "raft_term"];

/** A number waits for so many messages, "closed" for the end; anything else is sent. */
type Step = number | "closed" | (string & {}) | Buffer;

async function transcriptOf(endpoint: string): Promise<unknown> {
  const heard: unknown[] = [];
  const post = async (path: string, body: object) => {
    const init = { method: "POST", body: JSON.stringify(body) };
    const response = await fetch(`http://${endpoint}/v3/${path}`, init);
    expect(response.status, path).toBe(200);
    return (await response.json()) as { token: string };
  };
  const talk = async (path: string, steps: readonly Step[], options?: OpenOptions) => {
    const client = await openWebSocket(`ws://${endpoint}${path}`, options);
    heard.push(path, client.socket.protocol);
    for (const step of steps) {
      if (step === "closed") await client.closed;
      else if (typeof step !== "number") client.socket.send(step);
      else for (let i = 0; i < step; i++) heard.push(await client.next());
    }
    client.socket.terminate();
  };
  await post("kv/put", { key: "YQ==", value: Buffer.alloc(200_000, "v").toString("base64") });
  await post("lease/grant", { ID: 7, TTL: 600 });
  await talk("/v3/watch", [CREATE, 2, '{"progress_request":{}}', 1, '{"cancel_request":{}}', 1]);
  await talk("/v3beta/watch?method=GET", [Buffer.from(CREATE), 2]);
  await talk("/v3/watch", ['{"create_request":', '{"key":"YQ=="}}', 1]);
  await talk("/v3/lease/keepalive", ['{"ID":7}{"ID":8}', 2, "nonsense", "closed"]);
  await talk("/v3/kv/range", ["nonsense", 1, "closed"]);
  await talk("/v3/nothing", [1, "closed"]);
  await post("auth/user/add", { name: "root", password: "r" });
  await post("auth/user/grant", { user: "root", role: "root" });
  await post("auth/enable", {});
  const { token } = await post("auth/authenticate", { name: "root", password: "r" });
  const protocols = ["Bearer", token];
  await talk("/v3/watch", [CREATE, 1]);
  await talk("/v3/watch", [CREATE, 2], { protocols });
  await talk("/v3/watch", [CREATE, 2], { headers: { cookie: `a=b; token=${token}` } });
  await talk("/v3/watch", [CREATE, 1], { protocols, headers: { cookie: "token=wrong.1" } });
  const text = JSON.stringify(heard, (name, value) =>
    OF_THE_CLUSTER.includes(name) ? undefined : value,
  );
  return JSON.parse(text);
}

testUnless(reason)(
  "the gateway responds over WebSocket as etcd's does",
  async () => {
    const [node, real] = await Promise.all([startKvorum("memory"), startEtcd(etcd!)]);
    try {
      expect(await transcriptOf(node.endpoint)).toEqual(await transcriptOf(real.endpoint));
    } finally {
      await Promise.all([node.stop(), real.stop()]);
    }
  },
  120_000,
);
