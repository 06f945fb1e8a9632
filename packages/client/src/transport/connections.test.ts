import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { setTimeout } from "node:timers/promises";
import { rootCertificates } from "node:tls";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Client } from "../client.ts";
import type { TlsOptions } from "../client-options.ts";
import { deadEndpoint } from "../test-support.ts";
import { Connections } from "./connections.ts";

const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const pem = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
const der = privateKey.export({ type: "pkcs8", format: "der" });

function open(tls: TlsOptions): void {
  const connections = new Connections({ endpoints: ["https://127.0.0.1:1"], tls });
  try {
    connections.pick(undefined);
  } finally {
    connections.close();
  }
}

describe("TLS options", () => {
  test("may come from files however they were saved", () => {
    const ca = Buffer.from(`\ufeff${rootCertificates[0]}`);
    expect(() => open({ ca })).not.toThrow();
  });

  test.each<[string, TlsOptions, string]>([
    ["text", { ca: Buffer.from("nothing") }, "ca holds no certificate in PEM"],
    ["DER", { key: der }, "key holds no private key in PEM"],
    ["a key", { cert: Buffer.from(pem) }, "cert holds no certificate but PRIVATE KEY"],
    ["a key without a certificate", { key: Buffer.from(pem) }, "give both cert and key"],
  ])("that are %s are refused", (_, tls, reason) => {
    expect(() => open(tls)).toThrow(`the TLS options are not usable: ${reason}`);
  });
});

test("a server may send megabytes ahead, of one call and of all", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const connections = new Connections({ endpoints: [`127.0.0.1:${port}`] });
  try {
    connections.pick(undefined).connect();
    const [session] = await once(server, "session");
    const windows = () => [
      session.remoteSettings.initialWindowSize,
      session.state.remoteWindowSize,
    ];
    await expect.poll(() => Math.min(...windows())).toBeGreaterThan(1_000_000);
  } finally {
    connections.close();
    server.close();
  }
});

test("a channel that is closed right after its first use does not come back to life", async () => {
  const connections = new Connections({ endpoints: [await deadEndpoint()] });
  const channel = connections.pick(undefined);
  channel.connect();
  connections.close();
  await setTimeout(50);
  expect(channel.connect()).toBe("closed");
});

test.each<[string, (client: Client) => Promise<unknown>]>([
  ["get", ({ kv }) => kv.get("k")],
  ["getStream", ({ kv }) => kv.getStream("k")[Symbol.asyncIterator]().next()],
  ["watch", (client) => client.watch("k")[Symbol.asyncIterator]().next()],
])("%s does not revive a client, whenever that is closed", async (_, begin) => {
  const endpoints = [await deadEndpoint()];
  const pick = vi.spyOn(Connections.prototype, "pick");
  onTestFinished(() => pick.mockRestore());
  for (let steps = 0; steps < 12; steps++) {
    const client = new Client({ endpoints });
    const ended = begin(client).catch(() => {});
    for (let i = 0; i < steps; i++) await undefined;
    client.close();
    await ended;
  }
  await setTimeout(50);
  const channels = pick.mock.results.flatMap(({ type, value }) => (type === "return" ? value : []));
  const states = channels.map((one) => one.connect());
  expect(new Set(states)).toEqual(new Set(["closed"]));
});
