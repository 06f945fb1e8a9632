import { expect, onTestFinished, test } from "vitest";
import { type OpenOptions, openWebSocket } from "../../api/gateway/testing/open-websocket.ts";
import { startEmbedded } from "../../embed.ts";

/** The gateway over WebSocket on a member's port: origins, hosts, tokens and the stop. */

const OTHER = "http://other.example";
const CREATE = { create_request: { key: "YQ==" } };

async function start(flags: Record<string, string> = {}) {
  const server = await startEmbedded({
    backend: "memory",
    flags: { "bcrypt-cost": "4", ...flags },
  });
  onTestFinished(() => server.stop());
  const host = server.endpoints[0]!;
  const open = (options?: OpenOptions, path = "/v3/watch") =>
    openWebSocket(`ws://${host}${path}`, options);
  /** "watching", the reason of a cancelled watch, or the error of a refused handshake. */
  const watch = async (options?: OpenOptions, path?: string): Promise<string> => {
    const client = await open(options, path).catch((error: Error) => error);
    if (client instanceof Error) return client.message;
    client.send(CREATE);
    const { result } = (await client.next()) as { result: { cancel_reason?: string } };
    client.socket.close();
    return result.cancel_reason ?? "watching";
  };
  const post = async (path: string, body: object) => {
    const init = { method: "POST", body: JSON.stringify(body) };
    return (await (await fetch(`http://${host}/v3/${path}`, init)).json()) as { token: string };
  };
  return { server, host, open, watch, post };
}

test("by default programs and the member's own console get in, and no other web page", async () => {
  const { host, watch } = await start();
  expect(await watch()).toBe("watching");
  expect(await watch({ origin: `http://${host}` }, "/v3beta/watch")).toBe("watching");
  for (const origin of [OTHER, "null", "http://127.0.0.1:1"]) {
    expect(await watch({ origin })).toContain("403");
    expect(await watch({ origin }, "/v3beta/kv/put")).toContain("403");
  }
  expect(await watch({ origin: OTHER, protocolVersion: 8 })).toContain("400");
  // A site whose name was pointed at this machine.
  expect(await watch({ origin: OTHER, headers: { host: "other.example" } })).toContain("421");
  expect(await watch({}, "/health")).toContain("200");
});

test("--cors and --host-whitelist decide as for any request", async () => {
  const { watch } = await start({ cors: `${OTHER}:81`, "host-whitelist": "127.0.0.1" });
  expect(await watch({ origin: `${OTHER}:81` })).toBe("watching");
  expect(await watch({ origin: OTHER })).toContain("403");
  expect(await watch({ headers: { host: "localhost" } })).toContain("421");
});

test("without the gateway there is no WebSocket", async () => {
  const { watch } = await start({ "enable-grpc-gateway": "false" });
  expect(await watch()).toContain("404");
});

test("a token comes by subprotocol, header or cookie, but no other site uses a cookie", async () => {
  const { watch, post } = await start({ cors: "*" });
  await post("auth/user/add", { name: "root", password: "r" });
  await post("auth/user/grant", { user: "root", role: "root" });
  await post("auth/enable", {});
  const { token } = await post("auth/authenticate", { name: "root", password: "r" });
  const headers = { cookie: `csrftoken=a; token=${token}` };
  expect(await watch()).toContain("user name is empty");
  expect(await watch({ protocols: ["Bearer", "wrong.1"] })).toContain("invalid auth token");
  expect(await watch({ protocols: ["Bearer", token], origin: OTHER })).toBe("watching");
  expect(await watch({ headers: { authorization: token } })).toBe("watching");
  expect(await watch({ headers })).toBe("watching");
  expect(await watch({ headers, origin: OTHER })).toContain("user name is empty");
});

test("a stop tells each WebSocket why it ends, and closes it", async () => {
  const { server, open } = await start();
  const [watcher, silent] = [await open(), await open({}, "/v3/kv/range")];
  watcher.send(CREATE);
  await watcher.next();
  await server.stop();
  expect(await watcher.next()).toMatchObject({ error: { code: 14 } });
  expect(await silent.next()).toMatchObject({ message: "etcdserver: server stopped" });
  expect([await watcher.closed, await silent.closed]).toEqual([1000, 1000]);
});
