import type { ServerDuplexStream } from "@grpc/grpc-js";
import { etcdserverpb, type mvccpb } from "@kvorum/api";
import { afterEach, expect, test } from "vitest";
import { Client } from "../client.ts";
import { limits } from "../limits.ts";
import { breakStream, headerAt, startFakeServer } from "../test-support.ts";

const { WatchResponse } = etcdserverpb;
type Stream = ServerDuplexStream<etcdserverpb.WatchRequest, etcdserverpb.WatchResponse>;

const closers: (() => void)[] = [];

afterEach(() => {
  for (const close of closers.splice(0)) close();
});

interface Created {
  readonly stream: Stream;
  readonly request: etcdserverpb.WatchCreateRequest;
}

/** A server that acknowledges each watch at `revision` and then does what `onCreate` says. */
async function watchServer(
  onCreate: (created: Created, nth: number) => void,
  revision = 10,
): Promise<string> {
  let count = 0;
  const { endpoint, stop } = await startFakeServer({
    watch: (stream) => {
      stream.on("error", () => undefined);
      stream.on("data", ({ requestUnion }: etcdserverpb.WatchRequest) => {
        if (requestUnion?.$case !== "createRequest") return;
        const request = requestUnion.value;
        const { watchId } = request;
        stream.write(WatchResponse.create({ header: headerAt(revision), watchId, created: true }));
        onCreate({ stream, request }, count++);
      });
    },
  });
  closers.push(stop);
  return endpoint;
}

function client(...endpoints: string[]): Client {
  const made = new Client({ endpoints });
  closers.push(() => made.close());
  return made;
}

function put(modRevision: number): mvccpb.Event {
  const pair = { createRevision: 1, version: 1, lease: 0n };
  const kv = { ...pair, key: Buffer.from("k"), value: Buffer.alloc(0), modRevision };
  return { type: 0, kv, prevKv: undefined };
}

function send(
  { stream, request: { watchId } }: Created,
  revisions: readonly number[],
  fragment = false,
): void {
  const events = revisions.map(put);
  const header = headerAt(revisions.at(-1)!);
  stream.write(WatchResponse.create({ header, watchId, events, fragment }));
}

async function take(watch: AsyncIterable<etcdserverpb.WatchResponse>, count: number) {
  const revisions: number[] = [];
  for await (const response of watch) {
    for (const event of response.events) revisions.push(event.kv!.modRevision);
    if (revisions.length >= count) break;
  }
  return revisions;
}

test("a broken stream is resumed after the last revision seen, at another endpoint", async () => {
  const starts: number[] = [];
  const asked = new Set<string>();
  // Either may come first, since the client passes over one that is slow to connect.
  const serverNamed = (name: string) =>
    watchServer((created) => {
      asked.add(name);
      if (starts.push(created.request.startRevision) > 1) return send(created, [13, 14]);
      send(created, [11, 12]);
      setImmediate(() => breakStream(created.stream));
    });
  const watch = client(await serverNamed("a"), await serverNamed("b")).watch("k");
  expect(await take(watch, 4)).toEqual([11, 12, 13, 14]);
  expect([starts, asked.size]).toEqual([[0, 13], 2]);
});

test("a watch from now on keeps its start revision after a break without events", async () => {
  const starts: number[] = [];
  const endpoint = await watchServer((created, nth) => {
    starts.push(created.request.startRevision);
    if (nth === 0) setImmediate(() => breakStream(created.stream));
    else send(created, [11]);
  });
  expect(await take(client(endpoint).watch("k"), 1)).toEqual([11]);
  expect(starts).toEqual([0, 11]);
});

test("the fragments of a response are joined, and only then count as seen", async () => {
  const starts: number[] = [];
  const endpoint = await watchServer((created, nth) => {
    starts.push(created.request.startRevision);
    send(created, [11], true);
    if (nth === 0) setImmediate(() => breakStream(created.stream));
    else send(created, [11, 12]);
  });
  const watch = client(endpoint).watch("k", { startRevision: 5, fragment: true });
  expect(await take(watch, 3)).toEqual([11, 11, 12]);
  expect(starts).toEqual([5, 5]);
});

test("a compacted start ends the watch with the revision to go on from", async () => {
  const endpoint = await watchServer(({ stream, request: { watchId } }) => {
    const header = headerAt(20);
    stream.write(WatchResponse.create({ header, watchId, canceled: true, compactRevision: 15 }));
  });
  await expect(take(client(endpoint).watch("k", { startRevision: 3 }), 1)).rejects.toMatchObject({
    code: "OUT_OF_RANGE",
    message: "etcdserver: mvcc: required revision has been compacted",
    compactRevision: 15,
  });
});

test("a slow reader is taken off the stream and misses nothing", async () => {
  const eventsEach = 100;
  const total = Math.ceil((1.5 * limits.watchQueueBytesMax) / limits.watchEventBytes / eventsEach);
  const starts: number[] = [];
  let isTakenOff = false;
  const endpoint = await watchServer((created) => {
    const from = created.request.startRevision;
    starts.push(from);
    for (let revision = from; revision <= total; revision++) {
      send(created, Array(eventsEach).fill(revision));
    }
    created.stream.on("data", () => {
      isTakenOff = true;
    });
  }, 0);
  const watch = client(endpoint).watch("k", { startRevision: 1 });
  const iterator = watch[Symbol.asyncIterator]();
  const seen: number[] = [];
  while (seen.length < total) {
    const { value } = await iterator.next();
    // The first one is looked at for so long that the rest piles up.
    if (seen.length === 0) await expect.poll(() => isTakenOff).toBe(true);
    expect(value!.events).toHaveLength(eventsEach);
    seen.push(value!.events[0]!.kv!.modRevision);
  }
  expect(seen).toEqual(Array.from({ length: total }, (_, i) => i + 1));
  expect(starts.length).toBeGreaterThan(1);
});

test("a reader who leaves many small responses unread stays on the stream", async () => {
  const total = 2_000;
  const endpoint = await watchServer((created) => {
    for (let revision = 11; revision < 11 + total; revision++) send(created, [revision]);
    const { watchId } = created.request;
    created.stream.write(WatchResponse.create({ header: headerAt(1), watchId, canceled: true }));
  });
  const watcher = client(endpoint).watch("k");
  // A watcher that was taken off would not hear of the cancellation.
  await expect.poll(() => watcher.isEnded).toBe(true);
  expect(await take(watcher, total)).toHaveLength(total);
});

test("progress notifications fill the queue, too", async () => {
  const watcher = client(await watchServer(() => {})).watch("k");
  const progress = { ...WatchResponse.create(), header: headerAt(1), events: [] };
  for (let i = 0; i < limits.watchQueueBytesMax / 100; i++) watcher.push(progress);
  expect(watcher.isFull).toBe(true);
});

test("a reader who leaves many events without a value unread is taken off the stream", async () => {
  let isTakenOff = false;
  const endpoint = await watchServer((created) => {
    created.stream.on("data", () => {
      isTakenOff = true;
    });
    for (let revision = 11; revision < 16; revision++) send(created, Array(10_000).fill(revision));
  });
  client(endpoint).watch("k");
  await expect.poll(() => isTakenOff).toBe(true);
});

test("a reader who leaves large values unread is taken off the stream, too", async () => {
  let isTakenOff = false;
  const endpoint = await watchServer(({ stream, request: { watchId } }) => {
    stream.on("data", () => {
      isTakenOff = true;
    });
    const value = Buffer.alloc(limits.watchQueueBytesMax / 8);
    for (let revision = 11; revision < 20; revision++) {
      const events = [{ kv: { key: Buffer.from("k"), modRevision: revision, value } }];
      stream.write(WatchResponse.fromPartial({ header: headerAt(revision), watchId, events }));
    }
  });
  client(endpoint).watch("k");
  await expect.poll(() => isTakenOff).toBe(true);
});

test("several watches share a stream, and leaving one leaves the others", async () => {
  const streams = new Set<Stream>();
  const created: Created[] = [];
  const endpoint = await watchServer((one) => {
    streams.add(one.stream);
    created.push(one);
    send(one, [11]);
  });
  const { watch } = bound(client(endpoint));
  const stay = watch("a")[Symbol.asyncIterator]();
  expect(await take(watch("b"), 1)).toEqual([11]);
  expect((await stay.next()).value!.events).toHaveLength(1);
  send(created[0]!, [12]);
  expect((await stay.next()).value!.events[0]!.kv!.modRevision).toBe(12);
  expect(streams.size).toBe(1);
});

function bound(made: Client) {
  return { watch: (key: string) => made.watch(key) };
}

test("a watch that has met a compaction is cancelled, so that the others hear of progress again", async () => {
  const cancelled: bigint[] = [];
  const { endpoint, stop } = await startFakeServer({
    watch: (stream) => {
      stream.on("error", () => undefined);
      stream.on("data", ({ requestUnion }: etcdserverpb.WatchRequest) => {
        const header = headerAt(20);
        if (requestUnion?.$case === "cancelRequest") cancelled.push(requestUnion.value.watchId);
        if (requestUnion?.$case !== "createRequest") return;
        const { watchId, startRevision } = requestUnion.value;
        stream.write(WatchResponse.create({ header, watchId, created: true }));
        if (startRevision !== 3) return;
        stream.write(
          WatchResponse.create({ header, watchId, canceled: true, compactRevision: 15 }),
        );
      });
    },
  });
  closers.push(stop);
  const made = client(endpoint);
  made.watch("other");
  const compacted = made.watch("k", { startRevision: 3 });
  await expect(take(compacted, 1)).rejects.toMatchObject({ compactRevision: 15 });
  await expect.poll(() => cancelled).toEqual([1_000_002n]);
});

test("a watch that was given up before its response is not asked for anew", async () => {
  const asked: string[] = [];
  const { endpoint, stop } = await startFakeServer({
    watch: (stream) => {
      stream.on("error", () => undefined);
      stream.on("data", ({ requestUnion }: etcdserverpb.WatchRequest) => {
        if (requestUnion?.$case !== "createRequest") return;
        asked.push(Buffer.from(requestUnion.value.key).toString());
        if (asked.length !== 2) return;
        given.cancel();
        breakStream(stream);
      });
    },
  });
  closers.push(stop);
  const made = client(endpoint);
  const given = made.watch("given up");
  made.watch("kept");
  await expect.poll(() => asked).toEqual(["given up", "kept", "kept"]);
});

test.each([
  { what: "an event of the past", from: 3, events: [put(4)], revision: 10, next: 5 },
  { what: "no event of the past", from: 3, events: undefined, revision: 10, next: 3 },
  { what: "the progress of a member that lags", from: 20, events: [], revision: 10, next: 20 },
])("a watch from $from that got $what is resumed at $next", async (given) => {
  const { from, events, revision, next } = given;
  const starts: number[] = [];
  const endpoint = await watchServer(({ stream, request: { watchId, startRevision } }, nth) => {
    starts.push(startRevision);
    if (nth > 0) return;
    if (events) stream.write(WatchResponse.create({ header: headerAt(revision), watchId, events }));
    setImmediate(() => breakStream(stream));
  });
  client(endpoint).watch("k", { startRevision: from });
  await expect.poll(() => starts).toEqual([from, next]);
});

test("events that follow a premature progress notification set the resume revision", async () => {
  const starts: number[] = [];
  const endpoint = await watchServer((created, nth) => {
    starts.push(created.request.startRevision);
    created.stream.write(WatchResponse.create({ header: headerAt(10), watchId: -1n }));
    send(created, [3 + nth]);
    if (nth === 0) setImmediate(() => breakStream(created.stream));
  });
  await take(client(endpoint).watch("k", { startRevision: 3 }), 2);
  expect(starts).toEqual([3, 4]);
});

test.each([
  [
    ["11", "12", "13"],
    [[11], [12], [13]],
  ],
  [
    ["11", "denied", "13"],
    [[11], "no", [13]],
  ],
])(
  "watchers of %j get their own responses, in grpc-proxy's ids and order",
  async (keys, wanted) => {
    const { endpoint, stop } = await startFakeServer({
      watch: (stream) => {
        let count = 0n;
        stream.on("error", () => undefined);
        stream.on("data", ({ requestUnion }: etcdserverpb.WatchRequest) => {
          if (requestUnion?.$case !== "createRequest") return;
          if (String(requestUnion.value.key) === "denied") {
            const refusal = { watchId: -1n, created: true, canceled: true, cancelReason: "no" };
            stream.write(WatchResponse.create({ header: headerAt(10), ...refusal }));
            return;
          }
          const watchId = count++;
          const request = { ...requestUnion.value, watchId };
          const respond = () => {
            stream.write(WatchResponse.create({ header: headerAt(10), watchId, created: true }));
            send({ stream, request }, [Number(request.key)]);
          };
          setTimeout(respond, watchId === 0n ? 30 : 0);
        });
      },
    });
    closers.push(stop);
    const watching = client(endpoint);
    const got = keys.map((key) => take(watching.watch(key), 1).catch(({ message }) => message));
    expect(await Promise.all(got)).toEqual(wanted);
  },
);

test("after a first refusal an ordinary server is asked for many watchers at once again", async () => {
  const pending = new Set<string>();
  const { endpoint, stop } = await startFakeServer({
    watch: (stream) => {
      stream.on("error", () => undefined);
      stream.on("data", ({ requestUnion }: etcdserverpb.WatchRequest) => {
        if (requestUnion?.$case !== "createRequest") return;
        const { key, watchId } = requestUnion.value;
        const created = { header: headerAt(10), created: true, watchId };
        const refusal = { ...created, watchId: -1n, canceled: true, cancelReason: "no" };
        if (String(key) === "denied") stream.write(WatchResponse.create(refusal));
        else if (String(key) === "a") stream.write(WatchResponse.create(created));
        else pending.add(`${key} ${watchId}`);
      });
    },
  });
  closers.push(stop);
  const watching = client(endpoint);
  for (const key of ["denied", "a", "b", "c"]) watching.watch(key);
  // Each was asked for on the first stream, too.
  await expect
    .poll(() => [...pending].filter((asked) => asked.endsWith("8")))
    .toEqual(["c 1000008"]);
});

test("a quiet watch resumes at its last progress notification, and hides these from its reader", async () => {
  const starts: number[] = [];
  const endpoint = await watchServer((created, nth) => {
    const { stream, request } = created;
    starts.push(request.startRevision);
    if (nth > 0) return send(created, [99]);
    const { watchId, progressNotify } = request;
    if (progressNotify) stream.write(WatchResponse.create({ header: headerAt(50), watchId }));
    stream.end();
  });
  const { value } = await client(endpoint).watch("k")[Symbol.asyncIterator]().next();
  expect([value?.header.revision, starts]).toEqual([99, [0, 51]]);
});
