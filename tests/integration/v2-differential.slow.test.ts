import { createPrng } from "@kvorum/base";
import { scaled, testSeed } from "@kvorum/base/testing";
import { afterAll, beforeAll, expect } from "vitest";
import { findV2Etcd } from "../support/etcd-release.ts";
import { type ServerProcess, startEtcd, startKvorum } from "../support/processes.ts";
import { RandomV2Requests } from "../support/random-v2-requests.ts";
import { testUnless } from "../support/skip.ts";
import { askV2, comparableV2, type V2Request } from "../support/v2-client.ts";

/** The same requests of the v2 API to Kvorum and to an etcd that still has it. */

const REQUESTS = scaled(250);
const WATCH_ROUNDS = 10;
const seed = testSeed();
const etcd = findV2Etcd();
const needsEtcd = testUnless(
  etcd === undefined ? "no etcd before 3.6 on PATH or in KVORUM_TEST_ETCD" : undefined,
);

let node: ServerProcess;
let real: ServerProcess;

beforeAll(async () => {
  if (etcd === undefined) return;
  const options = { args: ["--enable-v2"] };
  [node, real] = await Promise.all([startKvorum("memory", options), startEtcd(etcd, options)]);
  await versionDecided();
  await bringTogether();
});
afterAll(async () => {
  await Promise.all([node?.stop(), real?.stop()]);
});

/** etcd notes the version of its cluster in the same store, some time after its start. */
async function versionDecided(): Promise<void> {
  for (;;) {
    const { body } = await askV2(real.endpoint, { method: "GET", path: "/version" });
    if (!/"etcdcluster":"(not_decided|3\.0\.0)"/.test(body)) return;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

async function indexAt(server: ServerProcess): Promise<number> {
  return (await askV2(server.endpoint, { method: "GET", path: "/v2/keys" })).index;
}

/** Changes both until their indexes are equal and nothing is there. */
async function bringTogether(): Promise<void> {
  const target = 2 + Math.max(await indexAt(node), await indexAt(real));
  const path = "/v2/keys/first";
  for (const server of [node, real]) {
    while ((await indexAt(server)) < target - 1) {
      await askV2(server.endpoint, { method: "PUT", path, body: "value=1" });
    }
    await askV2(server.endpoint, { method: "DELETE", path });
  }
}

async function askBoth(
  asked: V2Request,
  onHeaders?: () => void,
): Promise<[our: unknown, their: unknown, index: number]> {
  const [our, their] = await Promise.all([
    askV2(node.endpoint, asked, onHeaders),
    askV2(real.endpoint, asked, onHeaders),
  ]);
  return [comparableV2(our, asked.path), comparableV2(their, asked.path), their.index];
}

needsEtcd(
  `${REQUESTS} random requests get the same responses as from etcd`,
  async () => {
    const requests = new RandomV2Requests(createPrng(seed));
    let last = await indexAt(real);
    for (let at = 0; at < REQUESTS; at++) {
      const asked = requests.next(last);
      // A watch has its own test.
      if (/[?&]wait=(TRUE|1|true)/.test(asked.path)) continue;
      const [our, their, index] = await askBoth(asked);
      expect(our, `request ${at}: ${JSON.stringify(asked)}`).toEqual(their);
      last = Math.max(last, index || 0);
    }
  },
  120_000,
);

needsEtcd(
  "watches see the same first event, of the past and of what comes",
  async () => {
    const prng = createPrng(seed + 1);
    const requests = new RandomV2Requests(prng);
    const plainPath = () => {
      const path = requests.path();
      return /\.|\/$|\/\//.test(path) || path === "" ? "/a" : path;
    };
    for (let round = 0; round < WATCH_ROUNDS; round++) {
      const index = await indexAt(real);
      const watches = Array.from({ length: 6 }, () => {
        // Two changes at least come to each key.
        const since = index - 5 + prng.below(8);
        const fields = `wait=true&recursive=${prng.below(2) === 1}&waitIndex=${since}`;
        return { method: "GET", path: `/v2/keys${plainPath()}?${fields}` };
      });
      let begun = 0;
      const responses = watches.map((watch) => askBoth(watch, () => void begun++));
      await expect.poll(() => begun, { interval: 2 }).toBe(2 * watches.length);
      for (let at = 0; at < 12; at++) {
        const asked = requests.next(index);
        if (/wait/.test(asked.path)) continue;
        const [our, their] = await askBoth(asked);
        expect(our, JSON.stringify(asked)).toEqual(their);
      }
      // So that none is left waiting: its very key is set once more.
      for (const { path } of watches) await setForSure(path.split("?")[0]!);
      for (const [at, pair] of responses.entries()) {
        const [our, their] = await pair;
        expect(our, `${JSON.stringify(watches[at])} at ${index}`).toEqual(their);
      }
    }
  },
  120_000,
);

/** Whatever is in its way goes first. */
async function setForSure(path: string): Promise<void> {
  const names = path.slice("/v2/keys/".length).split("/");
  for (const at of names.keys()) {
    const above = `/v2/keys/${names.slice(0, at + 1).join("/")}`;
    const [, , index] = await askBoth({ method: "GET", path: above });
    expect(index).toBeGreaterThan(0);
    const isLast = at === names.length - 1;
    const { body } = await askV2(real.endpoint, { method: "GET", path: above });
    const isDirectory =
      body.includes('"dir":true,"nodes"') || /"node":\{[^{]*"dir":true/.test(body);
    if (isDirectory === isLast) {
      await askBoth({ method: "DELETE", path: `${above}?recursive=true` });
    }
  }
  await askBoth({ method: "PUT", path, body: "value=last" });
  await askBoth({ method: "PUT", path, body: "value=last" });
}
