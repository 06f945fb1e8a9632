import { etcdserverpb } from "@kvorum/api";
import { createPrng } from "@kvorum/base";
import { expect, it } from "vitest";
import { DISTRIBUTIONS } from "../../load/distributions.ts";
import { DEFAULT_LOAD, type LoadOptions } from "../../load/load-options.ts";
import type { CallState, Operation } from "../../load/operation.ts";
import { createSource } from "../../load/session.ts";
import { Deletes } from "./deletes.ts";
import { chooserOf, parseMix } from "./mix.ts";

const { DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse } = etcdserverpb;
const { RangeRequest, RangeResponse } = etcdserverpb;

const BUGS = {
  "keeps a deleted key": /holds a deleted key/,
  "deletes a neighbour too": /lacks a key|holds another key/,
  "deletes nothing": /has deleted 0/,
  "loses the put of a deleted key": /lacks a key|holds another key/,
  "reads an old revision": /older than an earlier write/,
  "counts deleted keys": /counts \d+ keys/,
  "returns a neighbour's value": /holds a value of/,
};
type Bug = keyof typeof BUGS;

/** A store that keeps the size of each value, and has at most one bug. */
function modelServer(load: LoadOptions, bug: Bug | undefined) {
  const { keys, values } = createSource(load);
  const sizes = new Map(Array.from({ length: keys.count }, (_, key) => [key, values.bytesOf(key)]));
  const old = { sizes: new Map(sizes), revision: 100 };
  let { revision } = old;
  const numberOf = (key: Uint8Array): number => Number(Buffer.from(key.subarray(-10)).toString());
  const handlers: Record<string, (request: Buffer) => { finish(): Uint8Array }> = {
    Put(request) {
      const { key, value } = PutRequest.decode(request);
      const isLost = bug === "loses the put of a deleted key" && !sizes.has(numberOf(key));
      if (!isLost) sizes.set(numberOf(key), value.length);
      return PutResponse.encode(PutResponse.fromPartial({ header: { revision: ++revision } }));
    },
    DeleteRange(request) {
      const key = numberOf(DeleteRangeRequest.decode(request).key);
      const deleted = Number(sizes.has(key) && bug !== "deletes nothing");
      if (bug !== "keeps a deleted key") sizes.delete(key);
      if (bug === "deletes a neighbour too") sizes.delete(key + 1);
      const response = { header: { revision: ++revision }, deleted };
      return DeleteRangeResponse.encode(DeleteRangeResponse.fromPartial(response));
    },
    Range(request) {
      const { key, rangeEnd } = RangeRequest.decode(request);
      const first = numberOf(key);
      const length = rangeEnd.length === 0 ? 1 : numberOf(rangeEnd) - first;
      const seen = bug === "reads an old revision" ? old : { sizes, revision };
      const shift = Number(bug === "returns a neighbour's value");
      const kvs = Array.from({ length }, (_, i) => first + i)
        .filter((one) => seen.sizes.has(one))
        .map((one) => ({
          key: keys.key(one),
          value: Buffer.alloc(seen.sizes.get(one + shift) ?? 0),
        }));
      const count = bug === "counts deleted keys" ? length : kvs.length;
      const header = { revision: seen.revision };
      return RangeResponse.encode(RangeResponse.fromPartial({ header, kvs, count }));
    },
  };
  const serve = (path: string, request: Buffer): Buffer =>
    Buffer.from(handlers[path.split("/").at(-1)!]!(request).finish());
  return { sizes, serve };
}

const CALLS = 3000;

/** Keeps 30 calls in flight, which the server serves, and the client sees, in random orders. */
function simulate(mix: string, options: Partial<LoadOptions>, bug?: Bug) {
  const data = { keyCount: 500, valueBytes: 10, valueRange: [0, 20] } as const;
  const load = { ...DEFAULT_LOAD, ...data, endpoints: [], ...options };
  const [source, server, prng] = [createSource(load), modelServer(load, bug), createPrng(7)];
  const deletes = new Deletes(source);
  const choose = chooserOf(parseMix(mix).calls, { ...source, deletes });
  const start = (): { operation: Operation; state: CallState; bytes: Buffer; isServed?: true } => {
    const [operation, state] = [choose(), { startedMs: 0, key: 0, revision: 0, records: 0 }];
    const bytes = Buffer.alloc(operation.requestBytesMax);
    return { operation, state, bytes: bytes.subarray(0, operation.write(bytes, 0, state)) };
  };
  const calls = Array.from({ length: 30 }, start);
  const faults = new Set<string>();
  for (let done = 0; done < CALLS;) {
    const i = prng.below(calls.length);
    const { operation, state, bytes, isServed } = calls[i]!;
    if (!isServed) {
      calls[i] = { operation, state, bytes: server.serve(operation.path, bytes), isServed: true };
      continue;
    }
    const fault = operation.check(bytes, 0, bytes.length, state);
    if (fault !== undefined) faults.add(fault);
    calls[i] = start();
    done++;
  }
  return { faults: [...faults], deletes, keysLeft: server.sizes.size };
}

const MIX = "put:30+delete:20+range:40+range-10:10";

it.each(DISTRIBUTIONS)("passes a correct server, whose store stays full: %s", (distribution) => {
  const { faults, deletes, keysLeft } = simulate(MIX, { distribution });
  expect(faults).toEqual([]);
  expect(deletes.count / CALLS).toBeCloseTo(0.2, 1);
  // In order, a key is usually back before the reads come round to it.
  if (distribution !== "sequential") expect(deletes.reads.misses).toBeGreaterThan(0);
  expect(keysLeft).toBeGreaterThan(460);
});

it.each([1, 2, 20, 500])("makes deletes of %d keys wait for the puts", (keyCount) => {
  const { faults, keysLeft } = simulate("delete:90+range:10", { keyCount });
  expect(faults).toEqual([]);
  expect(keysLeft).toBeGreaterThanOrEqual(keyCount / 2);
});

it.each(Object.entries(BUGS))("finds a server that %s", (bug, fault) => {
  expect(simulate(MIX, {}, bug as Bug).faults.join()).toMatch(fault);
});
