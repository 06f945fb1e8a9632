import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { networkInterfaces } from "node:os";
import { reservePort } from "@kvorum/base/testing";
import { afterEach, describe, expect, it } from "vitest";
import { bindAddress, hostsOf } from "./bind-address.ts";

const open: Server[] = [];
afterEach(() => {
  for (const server of open.splice(0)) server.close();
});

interface Bound {
  readonly addresses: readonly string[];
  readonly port: number;
  /** The addresses that were reported as not served. */
  readonly unserved: readonly string[];
}

/** Listens at a name that stands for `hosts`. */
async function bindName(
  hosts: readonly string[],
  options: { readonly port?: number; readonly except?: readonly string[] } = {},
): Promise<Bound> {
  const unserved: string[] = [];
  const servers = await bindAddress({
    address: { host: "name", port: 0, ...options },
    onConnection: (socket) => socket.end(`${socket.localAddress}`),
    onUnserved: (host) => unserved.push(host),
    addressesOf: async () => hosts,
  });
  open.push(...servers);
  const bound = servers.map((server) => server.address() as AddressInfo);
  const ports = new Set(bound.map(({ port }) => port));
  expect(ports.size).toBe(1);
  return { addresses: bound.map(({ address }) => address), port: bound[0]!.port, unserved };
}

/** Another process that listens on one address of a port. */
async function occupy(host: string): Promise<number> {
  const server = createServer();
  open.push(server);
  const port = await reservePort();
  await new Promise<void>((resolve) => server.listen(port, host, resolve));
  return port;
}

function ask(host: string, port: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, host);
    socket.once("data", (bytes) => resolve(String(bytes)));
    socket.once("error", reject);
  });
}

const hasIpv6 = Object.values(networkInterfaces()).some((addresses) =>
  addresses?.some(({ address }) => address === "::1"),
);
if (!hasIpv6) process.stdout.write("skipped: names with an IPv6 address; this machine has none\n");

describe.runIf(hasIpv6)("a name with two addresses", () => {
  it("is served on both, at one port, IPv4 first", async () => {
    const { addresses, port } = await bindName(["::1", "127.0.0.1", "127.0.0.1"]);
    expect(addresses).toEqual(["127.0.0.1", "::1"]);
    expect(await ask("127.0.0.1", port)).toBe("127.0.0.1");
    expect(await ask("::1", port)).toBe("::1");
  });

  it("can't be listened to when its first address is taken", async () => {
    const port = await occupy("127.0.0.1");
    await expect(bindName(["::1", "127.0.0.1"], { port })).rejects.toThrow("EADDRINUSE");
  });

  it("is served on the first address when another one is taken", async () => {
    const port = await occupy("::1");
    const bound = await bindName(["::1", "127.0.0.1"], { port });
    expect(bound).toEqual({ addresses: ["127.0.0.1"], port, unserved: ["::1"] });
  });

  it("leaves addresses to listeners of their own", async () => {
    const hosts = ["::1", "127.0.0.1"];
    for (const host of ["127.0.0.1", "0.0.0.0"]) {
      expect(await bindName(hosts, { except: [host] })).toMatchObject({ addresses: ["::1"] });
    }
    const port = await occupy("127.0.0.1");
    const except = ["127.0.0.1", "::1"];
    await expect(bindName(hosts, { port, except })).rejects.toThrow("EADDRINUSE");
  });
});

it("does without an address that the machine lacks", async () => {
  // The second address is reserved for documentation (RFC 5737).
  const bound = await bindName(["127.0.0.1", "192.0.2.1"]);
  expect(bound).toMatchObject({ addresses: ["127.0.0.1"], unserved: [] });
});

it("0.0.0.0 is IPv6, too, unless another listener on its port may have some of that", async () => {
  expect(await hostsOf({ host: "0.0.0.0" })).toEqual(["0.0.0.0", "::"]);
  expect(await hostsOf({ host: "0.0.0.0", except: ["::1"] })).toEqual(["0.0.0.0"]);
});
