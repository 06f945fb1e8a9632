import { expect, test } from "vitest";
import { decodeDeleteRangeWrite, decodePutWrite, decodeTxnWrite } from "./writes.ts";

test.each([
  ["an empty range_end", decodeDeleteRangeWrite, "0a01611200", "0a0161"],
  ["the same in a transaction", decodeTxnWrite, "12071a050a01611200", "12051a030a0161"],
  ["the same in a compare", decodeTxnWrite, "0a061a0161820400", "0a031a0161"],
  ["a lease of another wire type", decodePutWrite, "0a01611201621a00", "0a0161120162"],
  ["two operations in one", decodeTxnWrite, "120d1a0612017a0a01611a030a0162", "12051a030a0162"],
  ["a compare with an empty value", decodeTxnWrite, "0a0710031a01613a00", "0a0710031a01613a00"],
])("%s goes into the log as etcd would write it", (_name, decode, sent, logged) => {
  expect(Buffer.from(decode(Buffer.from(sent, "hex")).entryBytes()).toString("hex")).toBe(logged);
});

test("what etcd would write is not encoded again", () => {
  const message = Buffer.from("0a01611201621805", "hex");
  expect(decodePutWrite(message).entryBytes()).toBe(message);
});
