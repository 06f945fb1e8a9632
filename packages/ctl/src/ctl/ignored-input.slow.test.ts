import { afterAll, beforeAll, expect, test } from "vitest";
import { startTestNode, type TestNode } from "../test-node.ts";
import { type Ran, type RunOptions, run } from "../test-support.ts";
import { kvorumctl } from "./kvorumctl-tool.ts";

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

async function state(): Promise<string[]> {
  const reads = ["get k -w json", "user list", "role get r"];
  return Promise.all(reads.map(async (line) => (await ctl(line)).out));
}

/** A transaction of one request. */
const request = (line: string): RunOptions => ({ stdin: `\n${line}\n\n\n` });
const SHIFTED = 'val("k") = "nobody"\n\n\nput k bob\n\nget k\n\n';
const PIPED = "user add a --interactive=false";

test.each<[string, RunOptions, string]>([
  ["put k two words", {}, 'put has no use for "words": it takes at most 2 arguments'],
  ["get a b c", {}, 'get has no use for "c"'],
  ["endpoint status other:2379", {}, 'status has no use for "other:2379": it takes only flags'],
  ["role grant-permission r read a z y", {}, 'grant-permission has no use for "y"'],
  ["role grant-permission r read  z --prefix", {}, 'the endkey "z" needs a key'],
  ["watch a b c", {}, "bad number of arguments (3)"],
  ["watch -i k", {}, "write keys and flags in each watch line"],
  ["watch -i --prefix", {}, "write keys and flags in each watch line"],
  ["watch -i", { stdin: 'watch "my key\n' }, "a quotation mark is not closed"],
  ["watch -i", { stdin: "watch “my key”\n" }, "typographic quotation marks"],
  ["del k --prev-kv true", {}, "write --prev-kv=true"],
  ["del k --insecure-transport false", {}, "write --insecure-transport=false"],
  ["put k --insecure-transport false", {}, "write --insecure-transport=false"],
  ["del app/“my key”", {}, "typographic quotation marks don't group app/“my key”"],
  ["put ‘my key’", {}, "typographic quotation marks don't group"],
  ["get k --rev=010", {}, "the octal number for 8"],
  ["txn", request("put k two words"), 'put has no use for "words"'],
  ["txn", request('put k "two'), 'put k "two (a quotation mark is not closed)'],
  ["txn", request("put k 'two"), "a quotation mark is not closed"],
  ["txn", request('put "k"v'), "within a word"],
  ["txn", request('put k="two words"'), "within a word"],
  ["txn", request("put k “v”"), "typographic quotation marks"],
  ["txn", request("put k"), "put needs a key and a value"],
  ["txn", { stdin: 'ver("k") > "0" && < "1"\n\n\nput k v\n\n' }, '&& < "1" follows its value'],
  ["txn", { stdin: 'val("k") = "a" b"\n\n\nput k v\n\n' }, 'b" follows its value'],
  ["txn", { stdin: SHIFTED }, '"get k" stands behind the transaction'],
  ["txn", { stdin: SHIFTED, openInput: "pipe" }, '"get k" stands behind'],
  ["txn", { stdin: SHIFTED, openInput: "terminal" }, '"get k" stands behind'],
  ["txn", { stdin: "\nput k v\n\n\n \r\nput k ü" }, '"put k ü" stands behind'],
  ["txn", { stdin: Buffer.from("\ufeff\nput k v\n\n\n", "utf16le") }, "is not UTF-8"],
  [PIPED, { stdin: "" }, "empty password"],
  [PIPED, { stdin: "\r\n" }, "empty password"],
  [PIPED, { stdin: "pw \n" }, "begins or ends with white space"],
  [PIPED, { stdin: "p\rw\n" }, "several lines"],
  ["user add a:", {}, "empty password"],
  ["user add a --no-password --new-user-password=p", {}, "cannot be set at the same time"],
  ["user add a", { secret: "gr\ufffdn" }, "the password is not UTF-8"],
  ["endpoint health", { env: { ETCDCTL_CLUSTER: "yes" } }, '"yes" for ETCDCTL_CLUSTER'],
  [
    "put k v",
    { env: { ETCDCTL_HEX: "true", KVORUMCTL_HEX: "false" } },
    "ETCDCTL_HEX and KVORUMCTL_HEX have different values",
  ],
])("%s with %j is refused, and changes nothing", async (line, options, text) => {
  const before = await state();
  const { code, err } = await ctl(line, options);
  expect(err).toContain(text);
  expect(code).not.toBe(0);
  expect(await state()).toEqual(before);
});

test("an unknown variable gets a warning, since scripts have their own", async () => {
  const err = expect.stringContaining("Warning: ETCDCTL_VERSION is ignored");
  expect(await ctl("get k", { env: { ETCDCTL_VERSION: "3" } })).toMatchObject({ code: 0, err });
});

test.each([
  "put k --prev-kv true",
  "put -- “a b”",
  "get a --keys-only=true true",
  "get k --limit=007",
])("%s is read as it stands", async (line) => {
  expect(await ctl(line)).toMatchObject({ code: 0, err: "" });
});

test("what people often set, and quotation marks within a word, get no warning", async () => {
  const env = { ETCDCTL_API: "3", ETCDCTL_HEX: "true", KVORUMCTL_HEX: "true", ETCDCTL_X: "" };
  const stdin = `\nput k it's\nput j '"'\nput i a"\nput h {"a":"b"}\n\n\n`;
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
