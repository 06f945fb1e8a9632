import { etcdserverpb } from "@kvorum/api";
import { expect, test } from "vitest";
import { Auth } from "../auth.ts";
import { startFakeServer } from "../test-support.ts";
import { Transport } from "../transport/transport.ts";
import { keyRange, rangeRequest } from "./ops.ts";
import { compare, op } from "./txn.ts";

const hex = (range: { key: Uint8Array; rangeEnd: Uint8Array }) =>
  [range.key, range.rangeEnd].map((bytes) => Buffer.from(bytes).toString("hex"));

test("a range is the key alone, an end, a prefix, or everything from the key on", () => {
  expect(hex(keyRange("foo", {}))).toEqual(["666f6f", ""]);
  expect(hex(keyRange("a", { rangeEnd: "c" }))).toEqual(["61", "63"]);
  expect(hex(keyRange("foo", { prefix: true }))).toEqual(["666f6f", "666f70"]);
  expect(hex(keyRange(Buffer.from([0x61, 0xff]), { prefix: true }))).toEqual(["61ff", "62"]);
  expect(hex(keyRange(Buffer.from([0xff, 0xff]), { prefix: true }))).toEqual(["ffff", "00"]);
  expect(hex(keyRange("foo", { fromKey: true }))).toEqual(["666f6f", "00"]);
  expect(hex(keyRange("", { prefix: true }))).toEqual(["00", "00"]);
  expect(hex(keyRange("", { fromKey: true }))).toEqual(["00", "00"]);
});

test("ascending by key is no request to sort, as keys come so anyway", () => {
  const { ASCEND, NONE, DESCEND } = etcdserverpb.RangeRequest_SortOrder;
  expect(rangeRequest("a", { order: "ascend" }).sortOrder).toBe(NONE);
  expect(rangeRequest("a", { order: "ascend", sortBy: "mod" }).sortOrder).toBe(ASCEND);
  expect(rangeRequest("a", { order: "descend" }).sortOrder).toBe(DESCEND);
});

test("a sort with a limit names its order, or etcd would sort only the first keys", () => {
  const { ASCEND, NONE } = etcdserverpb.RangeRequest_SortOrder;
  expect(rangeRequest("a", { sortBy: "value", limit: 3 }).sortOrder).toBe(ASCEND);
  expect(rangeRequest("a", { sortBy: "mod", order: "none", limit: 3 }).sortOrder).toBe(ASCEND);
  expect(rangeRequest("a", { limit: 3 }).sortOrder).toBe(NONE);
  // A streamed range takes no order.
  expect(rangeRequest("a", { sortBy: "value" }).sortOrder).toBe(NONE);
});

test("operations and conditions carry what they were made of", () => {
  expect(op.put("k", "v", { lease: 7n, prevKv: true })).toEqual({
    request: {
      $case: "requestPut",
      value: {
        key: Buffer.from("k"),
        value: Buffer.from("v"),
        lease: 7n,
        prevKv: true,
        ignoreValue: false,
        ignoreLease: false,
      },
    },
  });
  expect(compare.modRevision("k", ">", 4)).toEqual({
    result: etcdserverpb.Compare_CompareResult.GREATER,
    target: etcdserverpb.Compare_CompareTarget.MOD,
    key: Buffer.from("k"),
    rangeEnd: Buffer.alloc(0),
    targetUnion: { $case: "modRevision", value: 4 },
  });
});

test("a text with half a surrogate pair is refused, whatever it is for", async () => {
  const half = "a\ud83d";
  for (const make of [
    () => op.get(half),
    () => op.get("a", { rangeEnd: half }),
    () => op.put("a", half),
    () => compare.value("a", "=", half),
  ]) {
    expect(make).toThrow(/half of a surrogate pair/);
  }
  expect(hex(keyRange("a\ud83d\ude00", {}))[0]).toBe("61f09f9880");
  const server = await startFakeServer({
    userAdd: (_call, respond) => respond(null, { header: undefined }),
  });
  const transport = new Transport({ endpoints: [server.endpoint] });
  try {
    const auth = new Auth(transport);
    await auth.userAdd("a\ufffd", "secret");
    await expect(auth.userAdd(half, "secret")).rejects.toMatchObject({ code: "INTERNAL" });
    await expect(auth.userAdd("a", half)).rejects.toThrow("string field contains invalid UTF-8");
  } finally {
    transport.close();
    server.stop();
  }
});
