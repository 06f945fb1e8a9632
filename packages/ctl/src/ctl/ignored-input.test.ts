import { afterAll, beforeAll, expect, test } from "vitest";
import { startTestNode, type TestNode } from "../test-node.js";
import { type Ran, type RunOptions, run } from "../test-support.js";
import { kvorumctl } from "./kvorumctl-tool.js";

let node: TestNode;

beforeAll(async () => {
  node = await startTestNode();
  await ctl("role add r");
});
afterAll(() => node?.stop());

function ctl(line: string, options: RunOptions = {}): Promise<Ran> {
  const patience = ["--dial-timeout=20s", "--command-timeout=20s"];
  return run(kvorumctl, [`--endpoints=${node.endpoint}`, ...patience, ...line.split(" ")], options);
}

test.each<[string, RunOptions, string]>([
  ["put k two words", {}, 'put ignores "words": it takes at most 2 arguments'],
  ["get a b c", {}, 'get ignores "c"'],
  ["endpoint status other:2379", {}, 'status ignores "other:2379": it takes only flags'],
  ["role grant-permission r read a z y", {}, 'grant-permission ignores "y"'],
  ["txn", { stdin: "\nput k two words\n\n\n" }, 'put ignores "words"'],
  ["txn", { stdin: '\nput k "two\n\n\n' }, 'put k "two: a quotation mark is not closed'],
  ["txn", { stdin: "\n\n\n \r\nput k ü\r\nget k\n" }, 'txn ignores "put k ü" and what follows'],
  ["txn", { stdin: "\n\n\nput k v" }, 'txn ignores "put k v"'],
  ["txn", { stdin: "\n\n\nput k v", openInput: "pipe" }, 'txn ignores "put k v"'],
  ["user add a --interactive=false", { stdin: "two words\n" }, "the password was cut at its first"],
  ["user add b --interactive=false", { stdin: "" }, "the password is empty"],
  ["get k", { env: { ETCDCTL_ENDPOINT: "a:1" } }, "ETCDCTL_ENDPOINT is ignored"],
  [
    "get k",
    { env: { ETCDCTL_HEX: "true", KVORUMCTL_HEX: "false" } },
    "KVORUMCTL_HEX is ignored because ETCDCTL_HEX is also set",
  ],
])("%s with %j works as in etcdctl, and warns", async (line, options, text) => {
  const err = expect.stringContaining(`Warning: ${text}`);
  expect(await ctl(line, options)).toMatchObject({ code: 0, err });
});

test("what people often set, and quotation marks within a word, get no warning", async () => {
  const env = { ETCDCTL_API: "3", ETCDCTL_HEX: "true", KVORUMCTL_HEX: "true", ETCDCTL_X: "" };
  const stdin = `\nput k it's\nput j '"'\nput i a"\n\n\n`;
  expect(await ctl("txn", { env, stdin })).toMatchObject({ code: 0, err: "" });
});

test.each<RunOptions>([
  { stdin: "\n\n\n\n \t\r\n " },
  { stdin: "\n\n\n", openInput: "pipe" },
  { stdin: "\n\n\nls\n", openInput: "terminal" },
])("txn with %j ends without a warning", async (options) => {
  expect(await ctl("txn", options)).toMatchObject({ code: 0, out: "SUCCESS\n", err: "" });
});

test("an empty new password is refused, since it would lock the user out", async () => {
  await ctl("user add c:old");
  const ran = await ctl("user passwd c --interactive=false", { stdin: "\n" });
  expect(ran).toMatchObject({ code: 128, err: "Error: empty password\n" });
});

test("the verbs of endpoint take --cluster from its variable, as in etcdctl", async () => {
  const { out } = await ctl("endpoint hashkv --cluster");
  expect(out).not.toBe((await ctl("endpoint hashkv")).out);
  const env = { ETCDCTL_CLUSTER: "true" };
  expect(await ctl("endpoint hashkv", { env })).toMatchObject({ out, err: "" });
});
