import { createServer, request, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { Logger } from "../observe/logger.ts";
import { AccessControl, type AccessOptions } from "./access.ts";

const silent = () => {};
const LOGGER: Logger = { debug: silent, info: silent, warn: silent, error: silent, fatal: silent };

let server: Server;
let port: number;
/** The methods of the requests that were let in. */
let methods: string[];
let options: AccessOptions;
/** The address at which requests seem to arrive. */
let localAddress: string;

beforeEach(async () => {
  methods = [];
  localAddress = "127.0.0.1";
  options = {
    corsOrigins: undefined,
    hostWhitelist: undefined,
    ownHosts: ["this-machine"],
    isAuthEnabled: () => false,
    refusesCommonNames: () => false,
    logger: LOGGER,
  };
  server = createServer((asked, response) => {
    Object.defineProperty(asked.socket, "localAddress", { value: localAddress });
    if (!new AccessControl(options).admits(asked, response, asked.url!)) return;
    methods.push(asked.method!);
    response.end();
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  ({ port } = server.address() as AddressInfo);
});
afterEach(() => server.close());

function ask(method: string, headers: Record<string, string>, path = "/v3/kv/put") {
  const options = { host: "127.0.0.1", port, path, method, headers, agent: false };
  return new Promise<{ status: number; allowed: string | undefined }>((resolve, reject) => {
    const sent = request(options, (response) => {
      response.resume();
      const allowed = response.headers["access-control-allow-origin"];
      resolve({ status: response.statusCode!, allowed });
    });
    sent.once("error", reject);
    sent.end();
  });
}

const EVIL = { origin: "http://evil.example" };

describe("without --cors", () => {
  it("does nothing for another site's web page", async () => {
    expect(await ask("POST", EVIL)).toEqual({ status: 403, allowed: undefined });
    expect(await ask("PUT", { origin: "null" })).toEqual({ status: 403, allowed: undefined });
    expect(await ask("DELETE", { origin: `http://127.0.0.1:${port + 1}` })).toMatchObject({
      status: 403,
    });
    // The browser asks first, and then hides responses, when this names no origin.
    expect(await ask("OPTIONS", EVIL)).toEqual({ status: 200, allowed: undefined });
    expect(await ask("GET", EVIL)).toEqual({ status: 200, allowed: undefined });
    expect(methods).toEqual(["GET"]);
  });

  it("serves its own console, behind a proxy as well, and programs", async () => {
    const own = { origin: `http://127.0.0.1:${port}` };
    const proxied = { origin: "https://etcd.example", "sec-fetch-site": "same-origin" };
    // What Node's fetch sends.
    const script = { "sec-fetch-mode": "cors", "user-agent": "node", host: "etcd.example" };
    for (const headers of [own, proxied, script, {}]) {
      expect(await ask("POST", headers)).toMatchObject({ status: 200 });
    }
  });
});

it("with --cors, only web pages of what it names may write", async () => {
  options = { ...options, corsOrigins: ["http://good.example"] };
  expect(await ask("POST", { origin: "http://good.example" })).toEqual({
    status: 200,
    allowed: "http://good.example",
  });
  expect(await ask("POST", EVIL)).toMatchObject({ status: 403 });
  options = { ...options, corsOrigins: ["*"] };
  expect(await ask("POST", EVIL)).toEqual({ status: 200, allowed: "*" });
});

describe("a name that a site's owner let point to this machine", () => {
  const browser = { "user-agent": "Mozilla/5.0 (X11; Linux x86_64)" };
  const rebound = { host: "evil.example", origin: "http://evil.example" };

  it("is served to PowerShell, which calls itself Mozilla", async () => {
    const agent = "Mozilla/5.0 (Linux; Ubuntu 24.04; en-US) PowerShell/7.4.6";
    const response = await ask("GET", { "user-agent": agent, host: "etcd.example" });
    expect(response).toMatchObject({ status: 200 });
  });

  it("is refused to browsers", async () => {
    expect(await ask("POST", rebound)).toMatchObject({ status: 421 });
    expect(await ask("GET", { ...browser, host: "evil.example:80" })).toMatchObject({
      status: 421,
    });
    for (const host of ["localhost:1", "a.localhost", "[::1]", "127.0.0.1", "this-machine:2379"]) {
      expect(await ask("GET", { ...browser, host })).toMatchObject({ status: 200 });
    }
  });

  describe("with a User-Agent of the page's choice", () => {
    const page = { host: "evil.example", "user-agent": "curl/8" };
    const compressed = { ...page, "accept-encoding": "gzip, deflate" };
    const ranged = { ...page, "accept-encoding": "identity", range: "bytes=0-" };

    it.each(["/v2/keys/a", "/ui/api/members", "/debug/vars", "/metrics", "/health/../v2/keys"])(
      "is refused at %s",
      async (path) => {
        expect(await ask("GET", compressed, path)).toMatchObject({ status: 421 });
        expect(await ask("HEAD", ranged, path)).toMatchObject({ status: 421 });
      },
    );

    it.each([
      ["Prometheus", "GET", "/metrics", { ...page, "accept-encoding": "gzip" }],
      ["urllib3", "GET", "/v2/keys/a", { ...page, "accept-encoding": "identity" }],
      ["Node's fetch", "GET", "/metrics", { ...compressed, "sec-fetch-mode": "cors" }],
      ["a write of Python's requests", "POST", "/v3/kv/put", compressed],
      ["its read at an address", "GET", "/metrics", { ...compressed, host: "10.0.0.1:2379" }],
      ["its look at the version", "GET", "/version", compressed],
      ["its health check", "GET", "/health", compressed],
      ["its probe", "GET", "/readyz/linearizable_read", compressed],
    ])("is not suspected of %s", async (_, method, path, headers) => {
      expect(await ask(method, headers, path)).toMatchObject({ status: 200 });
    });
  });

  describe("at another address than loopback", () => {
    const page = { ...browser, host: "evil.example", connection: "keep-alive" };
    const basic = { authorization: "Basic YTpi" };
    const statusOf = async (headers: Record<string, string>) =>
      (await ask(headers.origin ? "POST" : "GET", { ...page, ...headers })).status;
    beforeEach(() => {
      localAddress = "198.51.100.2";
    });

    it.each([
      ["a read", {}],
      ["a write", rebound],
      ["a hidden origin", { origin: "null" }],
      ["a name like a private one", { host: "a.internal.example" }],
      ["a name that ends with a dot", { host: "example." }],
      ["a proxy's headers", { ...rebound, ...basic, "x-forwarded-proto": "https" }],
      ["a proxy without a login", { ...rebound, connection: "close" }],
    ])("is refused with %s", async (_, headers) => {
      expect(await statusOf(headers)).toBe(421);
    });

    it.each([
      ["a program", { "user-agent": "curl/8" }],
      ["a monitor", { "user-agent": "Mozilla/5.0 (compatible; Uptime/2.0)" }],
      ["a read through a proxy with TLS", { "sec-fetch-site": "none" }],
      ["a write through it", { host: "etcd.example", origin: "https://etcd.example" }],
      ["a proxy with a login", { ...rebound, ...basic, connection: "close" }],
      ["a container's name", { host: "etcd:2379", origin: "http://etcd:2379" }],
      ["a private domain", { host: "etcd.default.svc.cluster.local" }],
    ])("is not suspected of %s", async (_, headers) => {
      expect(await statusOf(headers)).toBe(200);
    });

    it("is served if --cors names the page", async () => {
      options = { ...options, corsOrigins: ["http://good.example"] };
      expect(await statusOf({ host: "etcd.example", origin: "http://good.example" })).toBe(200);
      expect(await statusOf({ host: "good.example" })).toBe(200);
      expect(await statusOf({})).toBe(421);
    });

    it("is served while authentication is on", async () => {
      options = { ...options, isAuthEnabled: () => true };
      expect(await statusOf(rebound)).toBe(200);
    });
  });

  it("may be named by --host-whitelist", async () => {
    options = { ...options, hostWhitelist: ["*"] };
    expect(await ask("POST", rebound)).toMatchObject({ status: 200 });
  });
});
