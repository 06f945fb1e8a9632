import { request } from "node:http";
import { expect, test } from "vitest";
import { eventually, idOf, kvorumOn, TestCluster } from "../support/cluster.ts";
import { STEADY_LEADER } from "../support/cluster-leader.ts";
import { PeerNetwork } from "../support/cluster-network.ts";
import { kv, range } from "../support/rpc.ts";
import { askV2, type V2Response } from "../support/v2-client.ts";

/** The v2 API on three members at once: one order of changes, whoever is asked. */

const TEST_TIMEOUT_MS = 120_000;
const INCREMENTS = 4;

interface Event {
  readonly action: string;
  readonly node: { readonly key: string; readonly value?: string; readonly modifiedIndex: number };
}

const eventOf = ({ body }: V2Response) => JSON.parse(body) as Event;

/** Adds one to a counter by compare-and-swap, until it holds. */
async function increment(endpoint: string): Promise<void> {
  for (;;) {
    const { node } = eventOf(await askV2(endpoint, { method: "GET", path: "/v2/keys/counter" }));
    const body = `value=${Number(node.value) + 1}&prevIndex=${node.modifiedIndex}`;
    const { status } = await askV2(endpoint, { method: "PUT", path: "/v2/keys/counter", body });
    if (status === 200) return;
    expect(status).toBe(412);
  }
}

/** Follows all changes from the first one on. */
function follow(endpoint: string): { readonly events: Event[]; stop(): void } {
  const events: Event[] = [];
  const [host, port] = endpoint.split(":");
  const path = "/v2/keys/?wait=true&stream=true&recursive=true&waitIndex=1";
  let rest = "";
  const sent = request({ host, port, path }, (response) => {
    response.setEncoding("utf8").on("data", (text: string) => {
      const lines = (rest + text).split("\n");
      rest = lines.pop()!;
      events.push(...lines.map((line) => JSON.parse(line) as Event));
    });
    response.on("error", () => {});
  });
  sent.on("error", () => {}).end();
  return { events, stop: () => sent.destroy() };
}

test(
  "changes of the v2 API on three members lose nothing and have one order",
  async () => {
    const engines = ["lmdb", "leveldb", "sqlite"];
    const args = ["--enable-v2"];
    const cluster = await TestCluster.start({ programs: engines.map(kvorumOn), args });
    const endpoints = cluster.members.map(({ endpoint }) => endpoint);
    const [first, ...others] = endpoints as [string, string, string];
    const followers = endpoints.map(follow);
    try {
      const counter = "/v2/keys/counter";
      await askV2(first, { method: "PUT", path: counter, body: "value=0" });
      // Who reads on another member with quorum sees what was acknowledged before.
      for (const other of others) {
        const seen = await askV2(other, { method: "GET", path: `${counter}?quorum=true` });
        expect(eventOf(seen).node.value).toBe("0");
      }
      await Promise.all(
        endpoints.map(async (endpoint) => {
          for (let at = 0; at < INCREMENTS; at++) {
            await increment(endpoint);
            await askV2(endpoint, { method: "POST", path: "/v2/keys/queue", body: "value=x" });
          }
        }),
      );
      const total = endpoints.length * INCREMENTS;
      const leader = await cluster.leader();
      await leader.stop("SIGKILL");
      const left = endpoints.filter((endpoint) => endpoint !== leader.endpoint);
      await cluster.leader();
      for (const endpoint of left) await increment(endpoint);
      const short = "/v2/keys/short";
      const set = await askV2(left[0]!, { method: "PUT", path: short, body: "value=1&ttl=1" });
      // The other member may not have applied it yet, or its expiry already.
      const next = `${short}?wait=true&waitIndex=${eventOf(set).node.modifiedIndex + 1}`;
      const gone = await askV2(left[1]!, { method: "GET", path: next });
      expect(eventOf(gone).action).toBe("expire");
      for (const endpoint of left) {
        const read = await askV2(endpoint, { method: "GET", path: `${counter}?quorum=true` });
        expect(eventOf(read).node.value).toBe(String(total + left.length));
        const { events } = followers[endpoints.indexOf(endpoint)]!;
        await eventually("expiry in the stream", 60_000, async () =>
          events.find(({ action }) => action === "expire"),
        );
        expect(events.map(({ node }) => node.modifiedIndex)).toEqual(events.map((_, at) => at + 1));
        expect(events.filter(({ action }) => action === "create")).toHaveLength(total);
        expect(events.at(-1)).toMatchObject({ action: "expire", node: { key: "/short" } });
      }
      expect(followers[endpoints.indexOf(left[0]!)]!.events).toEqual(
        followers[endpoints.indexOf(left[1]!)]!.events,
      );
      leader.launch();
      await leader.serving();
      const again = { method: "GET", path: `${counter}?quorum=true` };
      expect(eventOf(await askV2(leader.endpoint, again)).node.value).toBe(
        String(total + left.length),
      );
    } finally {
      for (const follower of followers) follower.stop();
      await cluster.stop("SIGKILL");
    }
  },
  TEST_TIMEOUT_MS,
);

test(
  "a member that was cut off, and took a snapshot, has the same keys and goes on",
  async () => {
    const network = new PeerNetwork();
    const cluster = await TestCluster.start({
      programs: [kvorumOn("lmdb"), kvorumOn("lmdb"), kvorumOn("lmdb")],
      args: [
        "--enable-v2",
        "--snapshot-count",
        "20",
        "--snapshot-catchup-entries",
        "1",
        STEADY_LEADER,
      ],
      network,
    });
    try {
      const leader = await cluster.leader();
      const cut = await cluster.follower();
      const set = (endpoint: string, key: string) =>
        askV2(endpoint, { method: "PUT", path: `/v2/keys/${key}`, body: "value=x" });
      const all = async (endpoint: string) => {
        const path = "/v2/keys/?recursive=true&sorted=true";
        return (await askV2(endpoint, { method: "GET", path })).body;
      };
      await set(cut.endpoint, "before");
      const port = cut.spec.advertisedPeerPort;
      network.cutOff([{ port, id: (await idOf(cut)).toString(16) }]);
      // How far a follower may fall behind depends on how far it was when the log was first kept.
      const hasCompacted = () =>
        leader.log.includes("keeping the log")
          ? leader.log.includes("a follower will need a snapshot")
          : leader.log.includes("saved snapshot to disk");
      for (let at = 0; at < 100 || !hasCompacted(); at++) await set(leader.endpoint, `k${at % 7}`);
      // What the member missed can't be had event by event any more.
      const { header } = await leader.rpc.call(kv.range, range({ key: Buffer.from("x") }));
      await leader.rpc.call(kv.compact, { revision: header!.revision, physical: false });
      network.heal();
      const expected = await all(leader.endpoint);
      await eventually("the same keys", 60_000, async () =>
        (await all(cut.endpoint)) === expected ? true : undefined,
      );
      await expect.poll(() => leader.log).toContain("sent database snapshot");
      expect((await set(cut.endpoint, "after")).status).toBe(201);
    } finally {
      await cluster.stop("SIGKILL");
    }
  },
  TEST_TIMEOUT_MS,
);
