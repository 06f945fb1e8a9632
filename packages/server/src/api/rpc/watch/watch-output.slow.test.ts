import { setImmediate as turn } from "node:timers/promises";
import { etcdserverpb } from "@kvorum/api";
import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { Status, type StreamCall } from "@kvorum/grpc";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { OpenedStore } from "../../../state-machine/store/open-store.ts";
import { openContent } from "../../../testing/open-content.ts";
import { messagesOfFrames } from "../../gateway/message-parts.ts";
import type { Identities } from "../call/identities.ts";
import { WatchService } from "./watch.ts";
import type { WatchHistory } from "./watch-history.ts";

/** One revision deletes 20 MB of values, for watchers that want them. */

const { DeleteRangeRequest, PutRequest, TxnRequest, WatchRequest, WatchResponse } = etcdserverpb;
const KEYS = 400;
const FRAGMENT_BYTES = 700_000;
const ALL = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };
const valueAt = (i: number) => Buffer.alloc(i % 9 === 0 ? 0 : 56_000 + i, i);
const putOf = (key: string, value: Buffer) => PutRequest.create({ key: Buffer.from(key), value });

let opened: OpenedStore;
let deletion: number;
beforeEach(async () => {
  opened = await openContent(nodeClock);
  for (let i = 0; i < KEYS; i++) opened.store.put(putOf(`k${1_000 + i}`, valueAt(i)));
  await opened.buffered.flush();
  deletion = opened.store.currentRevision + 1;
});
afterEach(async () => {
  opened.watchHub.close();
  await opened.store.close();
  await opened.buffered.close();
});

/** A stream whose client takes a write only when it is told to read. */
function open(responseBytesMax = Number.POSITIVE_INFINITY) {
  const messages: Uint8Array[][] = [];
  const failures: number[] = [];
  let bytesLeft = 0;
  let isFull = false;
  const writePieces = (parts: Uint8Array[]) => {
    messages.at(-1)!.push(...parts);
    bytesLeft -= Buffer.concat(parts).length;
    isFull = true;
    return false;
  };
  const beginPieces = (length: number) => {
    expect(bytesLeft).toBe(0);
    bytesLeft = length;
    messages.push([]);
  };
  const call = {
    metadata: new Map(),
    peer: {},
    beginPieces,
    writePieces,
    openFrame: () => undefined,
    fail: (code: number) => failures.push(code),
    refusesResponse: (length: number) =>
      length > responseBytesMax && failures.push(Status.RESOURCE_EXHAUSTED) > 0,
    writeParts(parts: Uint8Array[]) {
      beginPieces(0);
      messages.at(-1)!.push(...parts);
      return true;
    },
    writeFramed: (bytes: Buffer, length: number) =>
      [...messagesOfFrames(bytes, length)].every((message) =>
        call.writeParts([Buffer.from(message)]),
      ),
  } as unknown as StreamCall;
  const service = new WatchService({
    hub: opened.watchHub,
    history: {} as WatchHistory,
    auth: opened.auth,
    identities: { areNeeded: false, follow() {} } as unknown as Identities,
    reads: { wait() {} },
    clock: nodeClock,
    prng: createPrng(1),
    fragmentBytes: FRAGMENT_BYTES,
    progressIntervalMs: 1e6,
  });
  const [, method] = service.methods()[0]!;
  if (method.kind === "stream") method.open(call);
  const ask = (requestUnion: object) => {
    const request = WatchRequest.fromPartial({ requestUnion } as etcdserverpb.WatchRequest);
    call.onMessage!(Buffer.from(WatchRequest.encode(request).finish()));
  };
  return {
    call,
    failures,
    ask,
    watch: (value: object = {}) =>
      ask({ $case: "createRequest", value: { ...ALL, prevKv: true, ...value } }),
    /** Until nothing has come for a while. */
    async drain() {
      for (let idle = 0; idle < 100; idle++) {
        await turn();
        if (!isFull) continue;
        isFull = false;
        idle = 0;
        call.onDrain!();
      }
    },
    responses: () => messages.map((parts) => WatchResponse.decode(Buffer.concat(parts))),
    longest: () => Math.max(...messages.map((parts) => Buffer.concat(parts).length)),
  };
}

const deleteAll = () => opened.store.deleteRange(DeleteRangeRequest.create(ALL));

function areAllDeleted(responses: readonly etcdserverpb.WatchResponse[]): boolean {
  const events = responses.flatMap(({ events }) => events).filter(({ type }) => type === 1);
  const isRight = ({ kv, prevKv }: (typeof events)[number], i: number) =>
    String(kv!.key) === `k${1_000 + i}` && valueAt(i).equals(prevKv!.value);
  return events.length === KEYS && events.every(isRight);
}

test("the deletion reads only the first old values; the response has all", async () => {
  const stream = open();
  stream.watch();
  const reads = vi.spyOn(opened.buffered, "engineRecord");
  deleteAll();
  await turn();
  expect(reads.mock.calls.length).toBeLessThan(KEYS / 2);
  await stream.drain();
  expect([stream.responses().length, areAllDeleted(stream.responses())]).toEqual([2, true]);
  expect(opened.watchHub.counters).toMatchObject({ eventsSent: KEYS, pendingEvents: 0 });
});

test("fragments are made as the client takes them", async () => {
  const stream = open();
  stream.watch({ fragment: true });
  deleteAll();
  await turn();
  expect(stream.responses()).toHaveLength(2);
  await stream.drain();
  const [, ...fragments] = stream.responses();
  expect(areAllDeleted(fragments)).toBe(true);
  expect(fragments.findIndex(({ fragment }) => !fragment)).toBe(fragments.length - 1);
  expect(stream.longest()).toBeLessThan(FRAGMENT_BYTES);
});

test("events without an old value keep their places", async () => {
  const stream = open();
  stream.watch();
  const put = (key: string) =>
    ({ request: { $case: "requestPut", value: putOf(key, valueAt(0)) } }) as const;
  const remove = (key: string, end: string) => {
    const value = DeleteRangeRequest.create({ key: Buffer.from(key), rangeEnd: Buffer.from(end) });
    return { request: { $case: "requestDeleteRange", value } } as const;
  };
  const success = [remove("k1", "k13"), put("ka"), remove("k13", "k2"), put("kb")];
  opened.store.txn({ ...TxnRequest.create(), success });
  await stream.drain();
  const { events } = stream.responses()[1]!;
  const created = [...events.keys()].filter((i) => events[i]!.prevKv === undefined);
  expect([created, areAllDeleted(stream.responses())]).toEqual([[300, 401], true]);
});

test("other watchers, responses and later events wait their turn", async () => {
  const stream = open();
  stream.watch();
  stream.watch();
  deleteAll();
  stream.watch({ startRevision: deletion });
  opened.store.put(putOf("ka", valueAt(0)));
  await stream.drain();
  for (const id of [0n, 1n, 2n]) {
    const own = stream.responses().filter(({ watchId }) => watchId === id);
    const last = own.at(-1)!.events.at(-1)!;
    expect([own[0]!.created, areAllDeleted(own), String(last.kv!.key)]).toEqual([true, true, "ka"]);
  }
});

test("a response that is too long ends the stream before the rest is read", async () => {
  const stream = open(10_000_000);
  stream.watch();
  const reads = vi.spyOn(opened.buffered, "engineRecord");
  deleteAll();
  await stream.drain();
  expect(reads.mock.calls.length).toBeLessThan(KEYS / 2);
  expect([stream.failures, opened.watchHub.counters.streams]).toEqual([
    [Status.RESOURCE_EXHAUSTED],
    0,
  ]);
});

test("a compaction waits for the response, and not once the client has gone", async () => {
  const [reading, leaving] = [open(), open()];
  reading.watch();
  leaving.watch();
  deleteAll();
  const { done } = opened.store.compact(deletion);
  let isDone = false;
  void done.then(() => (isDone = true));
  await reading.drain();
  expect([areAllDeleted(reading.responses()), isDone]).toEqual([true, false]);
  const lastPiece = vi.spyOn(leaving.call, "writePieces");
  leaving.call.onCancel!();
  await expect.poll(() => isDone).toBe(true);
  await leaving.drain();
  expect(lastPiece).not.toHaveBeenCalled();
});

test("a client that asks on and on without reading loses its stream", () => {
  const stream = open();
  stream.watch();
  deleteAll();
  for (let i = 0; i < 110_000; i++) stream.ask({ $case: "progressRequest", value: {} });
  expect([stream.failures, opened.watchHub.counters.streams]).toEqual([
    [Status.RESOURCE_EXHAUSTED],
    0,
  ]);
});
