import dns from "node:dns";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { setTimeout } from "node:timers/promises";
import tls from "node:tls";
import { etcdserverpb } from "@kvorum/api";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { Client } from "../client.ts";
import { limits } from "../limits.ts";
import { deadEndpoint, headerAt, startFakeServer } from "../test-support.ts";
import { Connections } from "./connections.ts";

/** Longer than the first pause between two dials. */
const SLOW_LOOKUP_MS = 3 * limits.reopenWaitMs;

afterEach(() => vi.restoreAllMocks());

/** Completes each lookup with the addresses that `find` resolves to. */
function mockLookup(find: () => Promise<string[]>) {
  type LookupCallback = (error: Error | null, found?: dns.LookupAddress[]) => void;
  const lookup = (_host: string, _options: object, callback: LookupCallback) =>
    find().then(
      (all) =>
        callback(
          null,
          all.map((address) => ({ address, family: 4 })),
        ),
      callback,
    );
  vi.spyOn(dns, "lookup").mockImplementation(((
    host: string,
    options: object,
    callback: LookupCallback,
  ) =>
    host.endsWith(".test")
      ? lookup(host, options, callback)
      : realLookup(host, options, callback as never)) as never);
}

const realLookup = dns.lookup;

/** Responds to puts with `revision`, which tells the servers apart. */
async function serverAt(at: string, revision: number) {
  const response = etcdserverpb.PutResponse.create({ header: headerAt(revision) });
  const server = await startFakeServer({ put: (_call, done) => done(null, response) }, at);
  onTestFinished(server.stop);
  return server;
}

test.for(["at once", "after a time without an address"])(
  "a name that moves %s is followed, although its old address responds",
  async (when, { skip }) => {
    skip(process.platform !== "linux", "only Linux has 127.0.0.2 without set-up");
    let address: string | undefined = "127.0.0.1";
    const lookup = vi.fn(async () => {
      await setTimeout(SLOW_LOOKUP_MS);
      if (address === undefined) throw new Error("ENOTFOUND");
      return [address];
    });
    mockLookup(lookup);
    const first = await serverAt(await deadEndpoint(), 1);
    const port = first.endpoint.split(":")[1];
    const client = new Client({ endpoints: [`member.test:${port}`], dialTimeoutMs: 20_000 });
    onTestFinished(() => client.close());
    const put = async () => (await client.kv.put("a", "b")).header.revision;
    expect(await put()).toBe(1);
    first.stop();
    let pending: Promise<number> | undefined;
    if (when !== "at once") {
      await client.kv.put("a", "b", { timeoutMs: 300 }).catch(() => {});
      address = undefined;
      pending = put();
      const hasFailed = () => lookup.mock.settledResults.some(({ type }) => type === "rejected");
      await expect.poll(hasFailed).toBe(true);
    }
    await serverAt(first.endpoint, 2);
    await serverAt(`127.0.0.2:${port}`, 3);
    address = "127.0.0.2";
    // The first may still meet the end of the old connection.
    expect(await (pending ?? put().catch(put))).toBe(3);
  },
);

test("a name whose dial has failed is left out while it is looked up again", async () => {
  const lookup = vi.fn(async () => ["127.0.0.1"]);
  mockLookup(lookup);
  const dead = (await deadEndpoint()).replace("127.0.0.1", "member.test");
  const live = (await serverAt(await deadEndpoint(), 1)).endpoint;
  const connections = new Connections({ endpoints: [dead, live] });
  onTestFinished(() => connections.close());
  const first = connections.pick(dead);
  first.connect();
  await expect.poll(() => first.hasFailed && first.state).toBe("idle");
  const other = connections.pick(live);
  expect([1, 2].map(() => connections.pick(undefined) === other)).toEqual([true, true]);
  await expect.poll(() => lookup).toHaveBeenCalledTimes(2);
});

test.for(["refuses", "accepts and says nothing"])(
  "a name whose first address %s is reached at its second",
  async (how, { skip }) => {
    skip(process.platform !== "linux", "only Linux has 127.0.0.2 without set-up");
    const port = Number((await serverAt(await deadEndpoint(), 1)).endpoint.split(":")[1]);
    const sockets: Socket[] = [];
    if (how !== "refuses") {
      const frozen = createServer((socket) => sockets.push(socket.on("error", () => {}).resume()));
      await once(frozen.listen(port, "127.0.0.2"), "listening");
      onTestFinished(() => void frozen.close());
    }
    mockLookup(async () => ["127.0.0.2", "127.0.0.1"]);
    const client = new Client({ endpoints: [`member.test:${port}`], dialTimeoutMs: 0 });
    onTestFinished(() => client.close());
    expect((await client.kv.put("a", "b")).header.revision).toBe(1);
    const closed = how === "refuses" ? [] : [true];
    await expect.poll(() => sockets.map(({ destroyed }) => destroyed)).toEqual(closed);
  },
);

test("a name that can't be resolved is named in the error", async () => {
  mockLookup(() => Promise.reject(new Error("getaddrinfo ENOTFOUND member.test")));
  const client = new Client({ endpoints: ["member.test:1"], dialTimeoutMs: 0 });
  onTestFinished(() => client.close());
  await expect(client.kv.put("a", "b")).rejects.toMatchObject({
    message: "No connection established. Last error: getaddrinfo ENOTFOUND member.test",
    isUnsent: true,
  });
});

test("an address that refuses does not hide why another has failed", async ({ skip }) => {
  skip(process.platform !== "linux", "only Linux has 127.0.0.2 without set-up");
  const port = Number((await deadEndpoint()).split(":")[1]);
  const closing = createServer((socket) =>
    socket
      .on("error", () => {})
      .resume()
      .end(),
  );
  await once(closing.listen(port, "127.0.0.2"), "listening");
  onTestFinished(() => void closing.close());
  mockLookup(async () => ["127.0.0.2", "127.0.0.1"]);
  const client = new Client({ endpoints: [`member.test:${port}`], dialTimeoutMs: 0 });
  onTestFinished(() => client.close());
  await expect(client.kv.get("a")).rejects.toThrow("closed the connection during the handshake");
});

test.each([
  ["", "the endpoint has no host"],
  ["127.0.0.1:99999", "99999"],
])("the endpoint %j fails at once", async (endpoint, reason) => {
  const client = new Client({ endpoints: [endpoint], dialTimeoutMs: 0 });
  onTestFinished(() => client.close());
  await expect(client.kv.get("a")).rejects.toThrow(reason);
});

test("the dials of an endpoint share their TLS context", async () => {
  const dials = vi.spyOn(tls, "connect");
  const endpoints = [`https://${await deadEndpoint()}`];
  const connections = new Connections({ endpoints, tls: { insecureSkipVerify: true } });
  onTestFinished(() => connections.close());
  const channel = connections.pick(undefined);
  await expect.poll(() => channel.connect() && dials.mock.calls.length).toBeGreaterThan(1);
  const options = dials.mock.calls.map(([given]) => given as unknown as tls.ConnectionOptions);
  expect(options[0]!.secureContext).toBeDefined();
  expect(options[1]!.secureContext).toBe(options[0]!.secureContext);
});
