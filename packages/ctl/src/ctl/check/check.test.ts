import { globalAgent } from "node:http";
import { Client } from "@kvorum/client";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { startTestNode, type TestNode } from "../../test-node.ts";
import { run } from "../../test-support.ts";
import { ctlVerb } from "../context.ts";
import { kvorumctl } from "../kvorumctl-tool.ts";
import { measureMemory, residentMemory } from "./check-datascale.ts";

let node: TestNode;
let client: Client;

beforeAll(async () => {
  node = await startTestNode();
  client = new Client({ endpoints: [node.endpoint] });
});
afterAll(async () => {
  client?.close();
  await node?.stop();
});

test("the memory is not read by Node's common agent, which may use a proxy", async () => {
  const connecting = vi.spyOn(globalAgent, "createConnection");
  expect(await residentMemory(node.endpoint, undefined)).toBeGreaterThan(0);
  expect(connecting).not.toHaveBeenCalled();
});

test("check datascale reports the memory of its keys and deletes them again", async () => {
  const small = { pairs: 200, clients: 3, prefix: "scale/" };
  const verb = ctlVerb({
    name: "small",
    usage: "small",
    summary: "",
    flags: {},
    run: (context) =>
      measureMemory(context, { ...small, "auto-compact": true, "auto-defrag": true }),
  });
  const before = (await client.kv.get("scale/")).header.revision;
  const words = [`--endpoints=${node.endpoint}`, "small"];
  const ran = await run({ ...kvorumctl, entries: [verb] }, words);
  expect(ran).toMatchObject({ code: 0, err: "" });
  const revision = before + 201;
  expect(ran.out.split("\n")).toEqual([
    "Start data scale check for work load [200 key-value pairs, 1024 bytes per key-value, 3 concurrent clients].",
    `Compacting with revision ${revision}`,
    `Compacted with revision ${revision}`,
    `Defragmenting "${node.endpoint}"`,
    `Defragmented "${node.endpoint}"`,
    expect.stringMatching(/^PASS: Approximate system memory used : -?[0-9.]+ MB\.$/),
    "",
  ]);
  expect((await client.kv.get("scale/", { prefix: true })).kvs).toEqual([]);
});

test("a check refuses a prefix that has keys, and a load that it does not know", async () => {
  const endpoint = `--endpoints=${node.endpoint}`;
  await client.kv.put("/etcdctl-check-perf/left", "");
  expect(await run(kvorumctl, [endpoint, "check", "perf"])).toMatchObject({
    code: 3,
    err: expect.stringContaining('prefix "/etcdctl-check-perf/" has keys'),
  });
  expect(await run(kvorumctl, [endpoint, "check", "perf", "--load=huge"])).toMatchObject({
    code: 4,
    err: "Error: unknown load option huge\n",
  });
});
