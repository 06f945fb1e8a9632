import { request } from "node:http";
import { afterEach, beforeEach, expect, it } from "vitest";
import { ConsoleKeys } from "./console-keys.ts";
import { ConsoleServer } from "./console-server.ts";

let keys: ConsoleKeys;
let server: ConsoleServer;
let entered: string[];
let base: URL;

beforeEach(async () => {
  keys = new ConsoleKeys();
  entered = [];
  server = await ConsoleServer.open({
    keys,
    port: 0,
    gateway: (asked, response) => response.end(`gateway ${asked.url}`),
    ui: (asked, response) => response.end(`console ${asked.url}`),
    onEntered: (key) => entered.push(key),
  });
  base = new URL(server.addressWith(""));
});
afterEach(() => server.close());

interface HttpResponse {
  readonly status: number;
  readonly cookie: string;
  readonly body: string;
}

function ask(
  path: string,
  {
    headers = {},
    body,
  }: { readonly headers?: Record<string, string>; readonly body?: string } = {},
): Promise<HttpResponse> {
  const method = body === undefined ? "GET" : "POST";
  return new Promise((resolve, reject) => {
    const sent = request(new URL(path, base), { method, headers, agent: false }, (response) => {
      const [cookie = ""] = response.headers["set-cookie"] ?? [];
      let text = "";
      response.setEncoding("utf8").on("data", (part: string) => {
        text += part;
      });
      response.on("end", () => resolve({ status: response.statusCode!, cookie, body: text }));
    });
    sent.once("error", reject);
    sent.end(body);
  });
}

const enter = (key: string) => {
  const body = JSON.stringify({ key });
  return ask("enter", { body, headers: { "Content-Length": String(body.length) } });
};

it("serves the console to a browser that has exchanged a key, which works only once", async () => {
  const key = keys.createKey();
  expect((await ask("ui/")).status).toBe(401);
  expect((await ask("v3/kv/range", { body: "{}" })).body).toMatch("cookie");
  const { status, cookie } = await enter(key);
  expect(status).toBe(204);
  expect(cookie).toMatch(/; Path=\/[0-9a-f]{16}\/; HttpOnly; SameSite=Strict$/);
  expect(entered).toEqual([key]);
  const headers = { cookie: `other=1; ${cookie.split(";", 1)[0]}` };
  expect((await ask("ui/api/host?a", { headers })).body).toBe("console /ui/api/host?a");
  expect((await ask("v3/kv/range", { headers, body: "{}" })).body).toBe("gateway /v3/kv/range");
  expect((await ask("metrics", { headers })).status).toBe(404);
  expect((await ask("/ui/", { headers })).status).toBe(404);

  expect((await enter(key)).status).toBe(403);
  expect((await enter("guessed")).status).toBe(403);
  expect((await ask("ui/", { headers: { cookie: "kvorum-ui=guessed" } })).status).toBe(401);
});

it("serves no other site, by whatever name", async () => {
  const { cookie } = await enter(keys.createKey());
  const asked = (headers: Record<string, string>) =>
    ask("v3/kv/put", { headers: { cookie: cookie.split(";", 1)[0]!, ...headers }, body: "{}" });
  expect((await asked({ origin: base.origin })).status).toBe(200);
  // The end of a tunnel from another machine.
  expect((await asked({ host: "localhost:8080", origin: "http://localhost:8080" })).status).toBe(
    200,
  );
  expect((await asked({ origin: "http://evil.example" })).status).toBe(403);
  expect((await asked({ origin: "http://127.0.0.1:1" })).status).toBe(403);
  expect((await asked({ host: "evil.example", origin: "http://evil.example" })).status).toBe(403);
});
