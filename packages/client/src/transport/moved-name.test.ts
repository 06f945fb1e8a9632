import { promises as dns } from "node:dns";
import { setTimeout } from "node:timers/promises";
import { ChannelCredentials, connectivityState } from "@grpc/grpc-js";
import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { Client } from "../client.js";
import { limits } from "../limits.js";
import { deadEndpoint, headerAt, startFakeServer } from "../test-support.js";
import { Connections } from "./connections.js";

/** Longer than the first pause between two dials, after which grpc-js calls the channel idle. */
const SLOW_LOOKUP_MS = 3 * limits.reopenWaitMs;

afterEach(() => vi.restoreAllMocks());

/** Answers puts with `revision`, which tells the servers apart. */
async function serverAt(at: string, revision: number) {
  const response = etcdserverpb.PutResponse.create({ header: headerAt(revision) });
  const server = await startFakeServer({ put: (_call, done) => done(null, response) }, at);
  onTestFinished(server.stop);
  return server;
}

test.for(["at once", "after a time without an address"])(
  "a name that moves %s is followed, although its old address answers",
  async (when, { skip }) => {
    skip(process.platform !== "linux", "only Linux has 127.0.0.2 without set-up");
    let address: string | undefined = "127.0.0.1";
    const lookup = vi.spyOn(dns, "lookup").mockImplementation((async () => {
      await setTimeout(SLOW_LOOKUP_MS);
      if (address === undefined) throw new Error("ENOTFOUND");
      return [{ address, family: 4 }];
    }) as never);
    const first = await serverAt(await deadEndpoint(), 1);
    const port = first.endpoint.split(":")[1];
    const client = new Client({ endpoints: [`member.test:${port}`], dialTimeoutMs: 20_000 });
    onTestFinished(() => client.close());
    const put = async () => (await client.kv.put("a", "b")).header.revision;
    expect(await put()).toBe(1);
    first.stop();
    let answer: Promise<number> | undefined;
    if (when !== "at once") {
      await client.kv.put("a", "b", { timeoutMs: 300 }).catch(() => {});
      address = undefined;
      answer = put();
      const hasFailed = () => lookup.mock.settledResults.some(({ type }) => type === "rejected");
      await expect.poll(hasFailed).toBe(true);
    }
    await serverAt(first.endpoint, 2);
    await serverAt(`127.0.0.2:${port}`, 3);
    address = "127.0.0.2";
    // The first may still meet the end of the old connection.
    expect(await (answer ?? put().catch(put))).toBe(3);
  },
);

test("a name whose dial has failed is left out while it is looked up again", async () => {
  vi.spyOn(dns, "lookup").mockResolvedValue([{ address: "127.0.0.1", family: 4 }] as never);
  const dead = (await deadEndpoint()).replace("127.0.0.1", "member.test");
  const clock = new SimulatedClock();
  const connections = new Connections({ endpoints: [dead, "127.0.0.1:1"], clock });
  onTestFinished(() => connections.close());
  const first = connections.pick(dead);
  const stateOfFirst = () => first.getChannel().getConnectivityState(true);
  await expect.poll(stateOfFirst).toBe(connectivityState.TRANSIENT_FAILURE);
  clock.advance(limits.redialWaitMsMax);
  expect(connections.pick(dead)).not.toBe(first);
  const other = connections.pick("127.0.0.1:1");
  expect([1, 2].map(() => connections.pick(undefined) === other)).toEqual([true, true]);
});

test("a name's later channels ping half as often once a server has complained", () => {
  const connections = new Connections({ endpoints: ["member.test:1"] });
  onTestFinished(() => connections.close());
  const first = connections.pick(undefined);
  // Each call of the connection says so.
  for (let i = 0; i < 3; i++) connections.hasPingedTooOften(first);
  expect(connections.pick(undefined).getChannel()).toMatchObject({
    internalChannel: { keepaliveTime: 2 * limits.keepaliveTimeMs },
  });
});

test("a name's channels share their TLS context", () => {
  const made = vi.spyOn(ChannelCredentials, "createSsl");
  const connections = new Connections({ endpoints: ["https://member.test:1"] });
  onTestFinished(() => connections.close());
  const first = connections.pick(undefined);
  connections.hasPingedTooOften(first);
  expect(connections.pick(undefined)).not.toBe(first);
  expect(made).toHaveBeenCalledTimes(1);
});
