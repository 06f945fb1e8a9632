import { createPrng } from "@kvorum/base";
import { expect, test } from "vitest";
import { PutRequest, PutResponse, RangeRequest, RangeResponse } from "../gen/rpc.ts";
import {
  decodePutResponse,
  decodeRangeResponse,
  encodePutRequest,
  encodeRangeRequest,
} from "./client-kv.ts";

const prng = createPrng(7);
const pick = <Value>(...values: Value[]): Value => values[prng.below(values.length)]!;
const bytes = () => Buffer.alloc(pick(0, 1, 127, 128, 300), prng.below(256));
const number = () => pick(0, 1, 128, 2 ** 28, 2 ** 40, Number.MAX_SAFE_INTEGER);
const id = () => pick(0n, 5n, 2n ** 63n - 1n);
const header = () => ({
  clusterId: 2n * id(),
  memberId: id(),
  revision: number(),
  raftTerm: number(),
});
const pair = () => ({
  key: bytes(),
  value: bytes(),
  createRevision: number(),
  modRevision: number(),
  version: number(),
  lease: pick(id(), -id()),
});
/** A field that a later release may add. */
const UNKNOWN_FIELD = Buffer.from([0x7a, 2, 8, 1]);

/** Each field in turn has another value than its default, so that none can be overlooked. */
function variants<Request extends object>(base: Request): Request[] {
  const other = (value: unknown) =>
    ({ number: 1, bigint: 1n, boolean: true })[typeof value as string] ?? bytes();
  return [
    base,
    ...Object.entries(base).map(([name, value]) => ({ ...base, [name]: other(value) })),
  ];
}

test("requests have the bytes of the generated encoder", () => {
  for (let round = 0; round < 50; round++) {
    const range = RangeRequest.create({ key: bytes(), serializable: pick(true, false) });
    for (const request of variants(range)) {
      expect([...encodeRangeRequest(request)]).toEqual([...RangeRequest.encode(request).finish()]);
    }
    for (const request of variants(PutRequest.create({ key: bytes(), value: bytes() }))) {
      expect([...encodePutRequest(request)]).toEqual([...PutRequest.encode(request).finish()]);
    }
  }
});

test("responses of the generated encoder are read whole", () => {
  for (let round = 0; round < 100; round++) {
    const kvs = Array.from({ length: prng.below(3) }, pair);
    const range = { header: header(), kvs, more: pick(true, false), count: number() };
    const put = { header: pick(header(), undefined), prevKv: kvs[0] };
    const withUnknown = (message: Uint8Array) => Buffer.concat([UNKNOWN_FIELD, message]);
    expect(decodeRangeResponse(withUnknown(RangeResponse.encode(range).finish()))).toEqual(range);
    expect(decodePutResponse(withUnknown(PutResponse.encode(put).finish()))).toEqual(put);
  }
});
