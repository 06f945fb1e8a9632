import { createServer, request, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import type { Logger } from "../observe/logger.js";
import { AccessControl, type AccessOptions } from "./access.js";

const silent = () => {};
const LOGGER: Logger = { debug: silent, info: silent, warn: silent, error: silent, fatal: silent };

let server: Server;
let port: number;
/** The methods of the requests that were let in. */
let methods: string[];
let options: AccessOptions;

beforeEach(async () => {
  methods = [];
  options = {
    corsOrigins: undefined,
    hostWhitelist: undefined,
    ownHosts: ["this-machine"],
    refusesCommonNames: () => false,
    logger: LOGGER,
  };
  server = createServer((asked, response) => {
    if (!new AccessControl(options).admits(asked, response, "/v3/kv/put")) return;
    methods.push(asked.method!);
    response.end();
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  ({ port } = server.address() as AddressInfo);
});
afterEach(() => server.close());

function ask(method: string, headers: Record<string, string>) {
  return new Promise<{ status: number; allowed: string | undefined }>((resolve, reject) => {
    const sent = request({ host: "127.0.0.1", port, method, headers, agent: false }, (response) => {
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

  it("may be named by --host-whitelist", async () => {
    options = { ...options, hostWhitelist: ["*"] };
    expect(await ask("POST", rebound)).toMatchObject({ status: 200 });
  });
});
