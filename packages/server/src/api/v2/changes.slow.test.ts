import { expect, onTestFinished, test } from "vitest";
import { startEmbedded } from "../../embed.ts";
import type { V2Event } from "./event.ts";
import { v2Limits } from "./limits.ts";
import { EVENTS, INDEX } from "./records.ts";

const TEST_TIMEOUT_MS = 60_000;
const base64 = (text: string) => Buffer.from(text).toString("base64");

/**
 * Starts a member whose keys all expired long ago, in the order of `paths`, and lets it remove
 * them. A path that others begin with is a directory.
 * @returns the keys of the events as a watch gets them, and how many transactions made them
 */
async function expire(paths: string[], { value = "x", flags = {} } = {}) {
  const server = await startEmbedded({
    backend: "memory",
    flags: { "enable-v2": "true", ...flags },
  });
  onTestFinished(() => server.stop());
  const ask = async <Body>(path: string, init: RequestInit = {}) =>
    (await (await fetch(`http://${server.endpoints[0]}${path}`, init)).json()) as Body;
  const askV3 = <Body>(name: string, body: unknown) =>
    ask<Body>(`/v3/kv/${name}`, { method: "POST", body: JSON.stringify(body) });
  const put = (key: string, text: string) =>
    askV3("put", { key: base64(key), value: base64(text) });
  const records = async (prefix: string) => {
    const range = { key: base64(prefix), range_end: base64(`${prefix}~`) };
    return (await askV3<{ kvs?: { mod_revision: string }[] }>("range", range)).kvs ?? [];
  };

  await ask("/v2/keys/");
  for (const [at, path] of paths.entries()) {
    const dir = paths.some((other) => other.startsWith(`${path}/`)) || undefined;
    const expiration = new Date(Date.UTC(2020, 0) + at).toISOString();
    const node = { dir, createdIndex: 1, modifiedIndex: 1, expiration };
    await put(`/v2/nodes${path}`, JSON.stringify(node));
    if (!dir) await put(`/v2/keys${path}`, value);
  }
  // The keys of the events wrap around within the first transaction.
  const index = v2Limits.historyEvents - 3;
  await put(INDEX, String(index));
  // A record that is no event makes the member load all the keys at once.
  await put(`${EVENTS}998`, "");
  await expect.poll(() => records("/v2/nodes")).toEqual([]);
  expect(await records("/v2/keys")).toEqual([]);

  const stored = await records(EVENTS);
  const events: V2Event[] = [];
  for (let at = index + 1; at <= index + stored.length; at++) {
    events.push(await ask(`/v2/keys/?wait=true&recursive=true&waitIndex=${at}`));
    expect(events.at(-1)).toMatchObject({ action: "expire", node: { modifiedIndex: at } });
  }
  expect(await ask("/v2/stats/store")).toMatchObject({ expireCount: events.length });
  const writes = new Set(stored.map((kv) => kv.mod_revision)).size;
  return { keys: events.map(({ node }) => node.key), writes };
}

const pathsOf = (length: number) => Array.from({ length }, (_, at) => `/${at}`);
const options = { timeout: TEST_TIMEOUT_MS };

test("keys that are due share a transaction, and each has its event", options, async () => {
  const keys = pathsOf(2 * v2Limits.batchChangesMax + 1);
  expect(await expire(keys)).toEqual({ keys, writes: 3 });
});

test("the keys of a directory that has expired get no event", options, async () => {
  expect(await expire(["/d/early", "/d", "/d/late", "/e"])).toEqual({
    keys: ["/d/early", "/d", "/e"],
    writes: 1,
  });
});

test("long values expire a few at a time", options, async () => {
  const keys = pathsOf(4);
  const value = "x".repeat(v2Limits.batchBytesMax * 0.4);
  expect(await expire(keys, { value })).toEqual({ keys, writes: 2 });
});

test.each([{ "max-txn-ops": "5" }, { "max-request-bytes": "1800" }])(
  "keys expire one by one if %o admits no more",
  options,
  async (flags) => {
    const keys = pathsOf(4);
    expect(await expire(keys, { value: "x".repeat(1_000), flags })).toEqual({ keys, writes: 4 });
  },
);
