import { Client, ClientError } from "@kvorum/client";
import { expect, onTestFinished, test, vi } from "vitest";
import { startTestNode } from "../test-node.ts";
import { run } from "../test-support.ts";
import { kvorumctl } from "./kvorumctl-tool.ts";

test.each([
  ["lock", "name"],
  ["elect", "name", "me"],
])("%s leaves no key when it can't show it", async (...words) => {
  const node = await startTestNode();
  const client = new Client({ endpoints: [node.endpoint] });
  const kv = Object.getPrototypeOf(client.kv);
  const { get } = kv;
  // The last read before it holds, of which an election has one more.
  let ownReadsLeft = words[0] === "elect" ? 2 : 1;
  const spy = vi.spyOn(kv, "get").mockImplementation(function (this: unknown, ...args) {
    const isOwn = !String(args[0]).endsWith("/");
    return isOwn && --ownReadsLeft === 0
      ? Promise.reject(new ClientError("UNKNOWN", "broken"))
      : get.apply(this, args);
  });
  onTestFinished(async () => {
    spy.mockRestore();
    client.close();
    await node.stop();
  });
  const { err } = await run(kvorumctl, [`--endpoints=${node.endpoint}`, ...words]);
  expect(err).toContain("broken");
  expect((await client.kv.get("name/", { prefix: true })).count).toBe(0);
});
