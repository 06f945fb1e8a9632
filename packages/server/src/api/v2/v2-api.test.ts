import { scratchDirectory } from "@kvorum/base/testing";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { type EmbeddedServer, startEmbedded } from "../../embed.ts";

/** The API on a member in this process. */

let server: EmbeddedServer;
let url: string;

beforeAll(async () => {
  server = await startEmbedded({ backend: "memory", flags: { "enable-v2": "true" } });
  url = `http://${server.endpoints[0]}`;
});
afterAll(() => server.stop());

async function ask(path: string, method = "GET", fields: Record<string, string> = {}) {
  const body = method === "GET" ? {} : { body: new URLSearchParams(fields) };
  const response = await fetch(url + path, { method, ...body });
  const json = (await response.json()) as { readonly node: { readonly modifiedIndex: number } };
  return { status: response.status, json };
}

/** Asks the v3 API. */
async function askV3(path: string, body: unknown) {
  const response = await fetch(`${url}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
  return (await response.json()) as { readonly kvs?: readonly { readonly value: string }[] };
}

const base64 = (text: string) => Buffer.from(text).toString("base64");

describe("the v2 API", () => {
  it("keeps values in the v3 store as they are", async () => {
    expect((await ask("/v2/keys/a/b", "PUT", { value: "one" })).status).toBe(201);
    const { kvs } = await askV3("kv/range", { key: base64("/v2/keys/a/b") });
    expect(kvs?.map(({ value }) => value)).toEqual([base64("one")]);
    await ask("/v2/keys/a?recursive=true", "DELETE");
    expect((await askV3("kv/range", { key: base64("/v2/keys/a/b") })).kvs).toBeUndefined();
  });

  it("makes the deepest path at once, and refuses a deeper one", async () => {
    expect((await ask(`/v2/keys${"/d".repeat(60)}`, "PUT", { value: "x" })).status).toBe(201);
    expect((await ask(`/v2/keys${"/e".repeat(61)}`, "PUT", { value: "x" })).status).toBe(400);
  });

  it("takes changes that come at once one after the other", async () => {
    const before = (await ask("/v2/keys/n", "PUT", { value: "x" })).json.node.modifiedIndex;
    const responses = await Promise.all(
      Array.from({ length: 20 }, () => ask("/v2/keys/n", "PUT", { value: "y" })),
    );
    const indexes = responses.map(({ json }) => json.node.modifiedIndex);
    expect(indexes.sort((a, b) => a - b)).toEqual(indexes.map((_, at) => before + at + 1));
  });

  it("begins anew when its records were deleted by the v3 API", async () => {
    await ask("/v2/keys/old", "PUT", { value: "x" });
    const all = { key: base64("/v2/"), range_end: base64("/v20") };
    await askV3("kv/deleterange", all);
    const { status, json } = await ask("/v2/keys/new", "PUT", { value: "x" });
    expect([status, json.node.modifiedIndex]).toEqual([201, 1]);
    expect((await ask("/v2/keys/old")).status).toBe(404);
  });

  it("ends a watch that would miss changes which are no longer stored", async () => {
    const { modifiedIndex } = (await ask("/v2/keys/gap", "PUT", { value: "x" })).json.node;
    const watch = await fetch(`${url}/v2/keys/gap?wait=true`);
    await askV3("kv/put", { key: base64("/v2/index"), value: base64(`${modifiedIndex + 5}`) });
    // A record that is no event makes the member reload.
    await askV3("kv/put", { key: base64("/v2/events/999") });
    await ask("/v2/keys/gap", "PUT", { value: "y" });
    expect(await watch.text()).toBe("");
    expect((await ask(`/v2/keys/gap?wait=true&waitIndex=${modifiedIndex + 1}`)).status).toBe(400);
  });

  it("says in the log why keys don't expire", async () => {
    const lines: string[] = [];
    const flags = { "enable-v2": "true" };
    const onLogLine = (line: string) => void lines.push(line);
    const own = await startEmbedded({ backend: "memory", flags, onLogLine });
    onTestFinished(() => own.stop());
    const base = `http://${own.endpoints[0]}`;
    await fetch(`${base}/v2/keys/short?value=x&ttl=1`, { method: "PUT" });
    const alarm = JSON.stringify({ action: "ACTIVATE", alarm: "NOSPACE", memberID: 1 });
    await fetch(`${base}/v3/maintenance/alarm`, { method: "POST", body: alarm });
    await expect
      .poll(() => lines.filter((line) => line.includes("can't expire")))
      .toEqual([expect.stringContaining("database space exceeded")]);
  });

  it("removes what has expired while others write all the time", async () => {
    const { json } = await ask("/v2/keys/short", "PUT", { value: "x", ttl: "1" });
    const next = json.node.modifiedIndex + 1;
    let isOver = false;
    const gone = ask(`/v2/keys/short?wait=true&waitIndex=${next}`).finally(() => {
      isOver = true;
    });
    const write = async () => {
      while (!isOver) await ask("/v2/keys/busy", "PUT", { value: "x" });
    };
    await Promise.all([write(), write()]);
    expect((await gone).json).toMatchObject({ action: "expire", node: { key: "/short" } });
  });

  it("says so when its index belongs to somebody else", async () => {
    const key = base64("/v2/index");
    const { kvs } = await askV3("kv/range", { key });
    await askV3("kv/put", { key, value: base64("mine") });
    // The first one finds that the index is gone, and reads all anew.
    const { status, json } = await ask("/v2/keys/a", "PUT", { value: "x" });
    expect(status).toBe(500);
    expect(json).toMatchObject({ errorCode: 300, cause: expect.stringContaining("/v2/index") });
    await askV3("kv/put", { key, value: kvs![0]!.value });
    expect((await ask("/v2/keys/a", "PUT", { value: "x" })).status).toBe(201);
  });

  it("is closed while there are users", async () => {
    await askV3("auth/user/add", { name: "root", password: "r" });
    await askV3("auth/user/grant", { user: "root", role: "root" });
    const watch = await fetch(`${url}/v2/keys/new?wait=true&stream=true`);
    await askV3("auth/enable", {});
    expect(await watch.text()).toBe("");
    expect(await ask("/v2/keys/new")).toMatchObject({ status: 401, json: { errorCode: 110 } });
    expect((await ask("/v2/keys/new", "PUT", { value: "1" })).status).toBe(401);
    for (const path of ["members", "machines", "stats/self", "stats/leader"]) {
      expect((await ask(`/v2/${path}`)).status).toBe(401);
    }
  });
});

describe("a member that stops", () => {
  it("ends watches, and refuses changes without a fault", async () => {
    const faults: string[] = [];
    const dataDir = scratchDirectory("v2");
    const stopping = await startEmbedded({
      dataDir,
      flags: { "enable-v2": "true" },
      onLogLine: (line) => void (line.includes('"level":"error"') && faults.push(line)),
    });
    const keys = `http://${stopping.endpoints[0]}/v2/keys/a`;
    const watch = await fetch(`${keys}/b?wait=true`);
    let isOver = false;
    const write = async () => {
      const body = new URLSearchParams({ value: "x" });
      while (!isOver) await (await fetch(keys, { method: "PUT", body })).text();
    };
    // Those whose connection is closed are told so.
    const writes = Promise.allSettled(Array.from({ length: 20 }, write));
    await (await fetch(keys, { method: "DELETE" })).text();
    const stopped = stopping.stop();
    expect(await watch.text()).toBe("");
    await stopped;
    isOver = true;
    await writes;
    expect(faults).toEqual([]);
  });
});

describe("without --enable-v2", () => {
  it("there is nothing under /v2/", async () => {
    const plain = await startEmbedded({ backend: "memory" });
    const response = await fetch(`http://${plain.endpoints[0]}/v2/keys/a`);
    expect([response.status, await response.text()]).toEqual([404, "404 page not found\n"]);
    await plain.stop();
  });
});
