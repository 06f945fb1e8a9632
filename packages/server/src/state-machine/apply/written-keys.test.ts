import { raftinternalpb } from "@kvorum/api";
import { type Entry, EntryType } from "@kvorum/raft";
import { expect, it } from "vitest";
import { writtenKeys } from "./written-keys.ts";

const { InternalRaftRequest } = raftinternalpb;

function entryOf(request: Parameters<typeof InternalRaftRequest.fromPartial>[0]): Entry {
  const data = InternalRaftRequest.encode(InternalRaftRequest.fromPartial(request)).finish();
  return { type: EntryType.Normal, term: 1, index: 1, data };
}

const one = (key: string) => ({ key: Buffer.from(key, "latin1") });
const many = (key: string) => ({ ...one(key), rangeEnd: Buffer.from("z") });
const put = (key: string) => ({ request: { $case: "requestPut" as const, value: one(key) } });

it("names the single keys of puts, deletions and transactions that succeed", () => {
  const success = [
    put("c"),
    { request: { $case: "requestRange" as const, value: one("read") } },
    { request: { $case: "requestDeleteRange" as const, value: one("d") } },
    { request: { $case: "requestDeleteRange" as const, value: many("many") } },
    { request: { $case: "requestTxn" as const, value: { success: [put("e")] } } },
  ];
  const entries = [
    entryOf({ put: one("a\xff") }),
    entryOf({}),
    { ...entryOf({ put: one("no request") }), type: EntryType.ConfChange },
    entryOf({ deleteRange: one("b") }),
    entryOf({ deleteRange: many("many") }),
    entryOf({ compaction: { revision: 3 } }),
    entryOf({ txn: { success, failure: [put("else")] } }),
  ];
  expect([...writtenKeys(entries)]).toEqual(["a\xff", "b", "c", "d", "e"]);
});
