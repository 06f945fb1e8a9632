import { expect, test } from "vitest";
import { JsonMethods } from "../json/json-methods.ts";
import { jsonToMessage } from "../json/json-to-message.ts";
import { hasMoreItems, REQUEST_LISTS } from "./list-items.ts";
import { decodeTxnWrite } from "./writes.ts";

const nested = { request_txn: { compare: [{}], failure: [{}, { request_put: { key: "aw==" } }] } };

test.each([
  ["/etcdserverpb.KV/Txn", 9, { compare: [{}], success: [nested], failure: [nested] }],
  ["/etcdserverpb.Watch/Watch", 3, { create_request: { key: "aw==", filters: [0, 1, 1] } }],
  ["/etcdserverpb.Cluster/MemberUpdate", 2, { ID: 1, peerURLs: ["a", ""] }],
  ["/kvorumpb.Diagnostics/RevisionTimes", 3, { revisions: [1, 300, 70_000] }],
])("%s has %d items, encoded and in JSON", (path, count, request) => {
  const { input } = new JsonMethods().method(path);
  const text = Buffer.from(JSON.stringify(request));
  const message = jsonToMessage(input, text, count);
  expect(() => jsonToMessage(input, text, count - 1)).toThrow(/too many|too large/);
  const exceeds = (itemsMax: number) => hasMoreItems(message, REQUEST_LISTS[path]!, itemsMax);
  expect([exceeds(count - 1), exceeds(count)]).toEqual([true, false]);
});

test("decoding fails at a field that overruns its message", () => {
  // A put of two bytes whose key takes two more, and then bytes that are no field at all.
  const message = Buffer.from([0x12, 4, 0x12, 2, 0x0a, 2, 0x22, 1, 0]);
  expect(() => decodeTxnWrite(message)).toThrow("reaches beyond its message's end");
});
