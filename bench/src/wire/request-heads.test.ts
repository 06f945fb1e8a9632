import { HpackDecoder } from "@kvorum/grpc/http2";
import { describe, expect, it } from "vitest";
import { RequestHeads } from "./request-heads.ts";

/** What a server reads. */
function decoder(tableBytesMax: number): (block: Buffer) => string[] {
  const target = new HpackDecoder({ tableBytesMax, listBytesMax: 1000 });
  return (block) => {
    const fields = target.decode(block, 0, block.length) ?? [];
    return fields.flatMap((name, i) => (i % 2 === 0 ? [`${name}=${fields[i + 1]}`] : []));
  };
}

const expected = (path: string, scheme: string): string[] => [
  ":method=POST",
  `:scheme=${scheme}`,
  `:path=${path}`,
  ":authority=db:2379",
  "content-type=application/grpc",
  "user-agent=kvorum-bench",
  "te=trailers",
];

describe("RequestHeads", () => {
  it("says the same whatever methods take turns, and soon in a byte a field", () => {
    const heads = new RequestHeads({ authority: "db:2379", isSecure: false, tableBytes: 4096 });
    const fieldsOf = decoder(4096);
    const paths = ["/a/Put", "/a/Put", "/a/Range", "/a/Put", "/a/Txn", "/a/Range", "/a/Put"];
    const lengths = paths.map((path) => {
      const block = heads.block(path);
      expect(fieldsOf(block)).toEqual(expected(path, "http"));
      return block.length;
    });
    expect([lengths[1], lengths[3], lengths[5], lengths[6]]).toEqual([7, 7, 7, 7]);
  });

  it("leaves a small table alone", () => {
    const heads = new RequestHeads({ authority: "db:2379", isSecure: true, tableBytes: 0 });
    const fieldsOf = decoder(0);
    for (const path of ["/a/Put", "/a/Range", "/a/Put"]) {
      expect(fieldsOf(heads.block(path))).toEqual(expected(path, "https"));
    }
  });
});
