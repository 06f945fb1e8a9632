import { Metadata, type ServerDuplexStream, status } from "@grpc/grpc-js";
import { apiErrorText, etcdserverpb } from "@kvorum/api";
import { expect, onTestFinished, test, vi } from "vitest";
import { Client } from "../client.ts";
import type { ClientOptions } from "../client-options.ts";
import { breakStream, headerAt, startFakeServer } from "../test-support.ts";
import type { Watcher } from "./watcher.ts";

const { AuthenticateResponse, WatchResponse } = etcdserverpb;
const HISTORY = "kvorum-history";
const REFUSAL = `${apiErrorText("historyChanged")}: it differs`;

/** The server's end of a stream. */
class Served {
  readonly #stream: ServerDuplexStream<etcdserverpb.WatchRequest, etcdserverpb.WatchResponse>;
  readonly #ids: bigint[] = [];

  constructor(stream: ServerDuplexStream<etcdserverpb.WatchRequest, etcdserverpb.WatchResponse>) {
    this.#stream = stream;
    stream.on("error", () => undefined);
    stream.on("data", ({ requestUnion }: etcdserverpb.WatchRequest) => {
      if (requestUnion?.$case === "createRequest") this.#ids.push(requestUnion.value.watchId);
    });
  }

  get seen(): unknown {
    return this.#stream.metadata.get(HISTORY)[0];
  }

  sendToken(token: string): void {
    const metadata = new Metadata();
    metadata.set(HISTORY, token);
    this.#stream.sendMetadata(metadata);
  }

  /** Responds to the next create request. */
  async create(revision: number, fields: Partial<etcdserverpb.WatchResponse> = {}): Promise<void> {
    const watchId = await vi.waitUntil(() => this.#ids.shift(), { interval: 1 });
    const header = headerAt(revision);
    this.#stream.write(WatchResponse.create({ header, watchId, created: true, ...fields }));
  }

  /** Sends progress to all watchers, and waits until this one has it. */
  async progress(
    reader: ReturnType<typeof readerOf>,
    revision: number,
    raftTerm = 3,
  ): Promise<void> {
    const header = { ...headerAt(revision), raftTerm };
    reader.ask();
    this.#stream.write(WatchResponse.create({ header, watchId: -1n }));
    expect((await reader.next()).value).toMatchObject({ header });
  }

  break(): void {
    breakStream(this.#stream);
  }

  refuse(): void {
    this.#stream.emit("error", { code: status.FAILED_PRECONDITION, details: REFUSAL });
  }
}

async function start(options: Partial<ClientOptions> = {}) {
  const streams: Served[] = [];
  const { endpoint, stop } = await startFakeServer({
    watch: (stream) => streams.push(new Served(stream)),
    authenticate: (_call, done) => done(null, AuthenticateResponse.create({ token: "t" })),
  });
  const client = new Client({ endpoints: [endpoint], ...options });
  onTestFinished(() => {
    client.close();
    stop();
  });
  return { client, next: () => vi.waitUntil(() => streams.shift(), { interval: 1 }) };
}

const readerOf = (watcher: Watcher) =>
  Object.assign(watcher[Symbol.asyncIterator](), { ask: () => watcher.requestProgress() });

/** A client whose watcher has seen revision 12 in term 3, on a stream with the token "A". */
async function watching(options: Partial<ClientOptions> = {}) {
  const { client, next } = await start(options);
  const watcher = client.watch("k");
  const reader = readerOf(watcher);
  const first = await next();
  first.sendToken("A");
  await first.create(10);
  await first.progress(reader, 12);
  return { client, next, watcher, reader, first };
}

test("a new stream sends the newest header, with the token of the stream that delivered it", async () => {
  const { next, reader, first } = await watching();
  // A watcher that catches up gets older revisions.
  await first.progress(reader, 11);
  first.break();
  const lagging = await next();
  lagging.sendToken("B");
  await lagging.create(7);
  await lagging.progress(reader, 12, 2);
  lagging.break();
  const etcd = await next();
  await etcd.create(12);
  await etcd.progress(reader, 13, 4);
  etcd.break();
  const seen = [first, lagging, etcd, await next()].map((stream) => stream.seen);
  expect(seen).toEqual(["0:0:", "3:12:A", "3:12:A", "4:13:"]);
});

test("a refusal fails every watcher that has a revision, and the others begin anew", async () => {
  const { client, next, reader, first } = await watching();
  first.break();
  const refusing = await next();
  const fromRevision = readerOf(client.watch("k", { startRevision: 13 }));
  const fromNow = readerOf(client.watch("k"));
  refusing.refuse();
  const error = { refusal: "historyChanged", code: "FAILED_PRECONDITION", message: REFUSAL };
  await expect(reader.next()).rejects.toMatchObject(error);
  await expect(fromRevision.next()).rejects.toMatchObject(error);
  const anew = await next();
  expect(anew.seen).toBe("0:0:");
  await anew.create(2);
  await anew.progress(fromNow, 3);
});

test("a client without watchers forgets what it has seen", async () => {
  const { client, next, watcher } = await watching();
  watcher.cancel();
  client.watch("k");
  expect((await next()).seen).toBe("0:0:");
});

test("a watcher that moves to a stream with a new login takes its history along", async () => {
  const { next, first } = await watching({ auth: { username: "ana", password: "secret" } });
  first.break();
  const stale = await next();
  stale.sendToken("A");
  await stale.create(12, { canceled: true, cancelReason: apiErrorText("invalidAuthToken") });
  expect((await next()).seen).toBe("3:12:A");
});
