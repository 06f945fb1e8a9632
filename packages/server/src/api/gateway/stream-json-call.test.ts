import { etcdserverpb } from "@kvorum/api";
import { Status, type StreamCall } from "@kvorum/grpc";
import { afterEach, describe, expect, it } from "vitest";
import {
  ask,
  begin,
  chunksOf,
  ended,
  type Open,
  RANGE,
  SNAPSHOT,
  serve,
  stopServing,
  WATCH,
} from "./testing/served-gateway.ts";

afterEach(stopServing);

const respondToWatch = (call: StreamCall, watchId: number) =>
  call.write(
    etcdserverpb.WatchResponse.encode(etcdserverpb.WatchResponse.fromPartial({ watchId })).finish(),
  );
const endsWithClient: Open = (call) => {
  call.onHalfClose = () => call.end();
};

describe("a call of streams", () => {
  it("takes JSON values as they come and gives lines", async () => {
    await serve({
      [WATCH]: {
        stream: (call) => {
          let count = 0;
          call.onMessage = () => respondToWatch(call, ++count);
          call.onHalfClose = () => call.end();
        },
      },
    });
    const { sent, response, parts } = begin("/v3/watch");
    sent.write('{"create_request":{"ke');
    sent.write('y":"YQ=="}} {"progress_request":{}}');
    while (parts.join("").split("\n").length < 3) {
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    sent.end('{"progress_request":{}}');
    expect(await response).toMatchObject({
      status: 200,
      headers: { "transfer-encoding": "chunked", "grpc-metadata-content-type": "application/grpc" },
      body: [1, 2, 3].map((id) => `{"result":{"watch_id":"${id}"}}\n`).join(""),
    });
    expect(ended).toEqual([[WATCH, Status.OK]]);
  });

  it("sends each line as a chunk of its own: those of one turn, a long one, an error", async () => {
    const long = etcdserverpb.WatchResponse.fromPartial({ cancelReason: "x".repeat(200_000) });
    const stream: Open = (call) => {
      for (const id of [1, 2]) respondToWatch(call, id);
      call.write(etcdserverpb.WatchResponse.encode(long).finish());
      call.onDrain = () => {
        respondToWatch(call, 3);
        call.fail(Status.ABORTED, "over");
      };
    };
    await serve({ [WATCH]: { stream } });
    expect((await chunksOf("/v3/watch", "{}")).map((chunk) => JSON.parse(chunk))).toMatchObject([
      { result: { watch_id: "1" } },
      { result: { watch_id: "2" } },
      { result: { cancel_reason: long.cancelReason } },
      { result: { watch_id: "3" } },
      { error: { message: "over" } },
    ]);
  });

  it("hands over no message while its handler has paused", async () => {
    await serve({
      [WATCH]: {
        stream: (call) => {
          const seen: string[] = [];
          call.onMessage = () => {
            seen.push("message");
            call.pause();
            setTimeout(() => {
              seen.push("resume");
              call.resume();
            }, 5);
          };
          call.onHalfClose = () => call.fail(Status.ABORTED, seen.join(" "));
        },
      },
    });
    expect(await ask("/v3/watch", "{}{}")).toMatchObject({
      status: 409,
      body: '{"error":{"code":10,"message":"message resume message resume"}}\n',
    });
  });

  it("ends the client's input at an invalid JSON value", async () => {
    await serve({ [WATCH]: { stream: endsWithClient } });
    const response = await ask("/v3/watch", '{"create_request":{"key":5}}{}');
    expect(response).toMatchObject({ status: 200, body: "" });
  });

  it("sends an error after its earlier messages", async () => {
    const framed = Buffer.concat([
      Buffer.from([0, 0, 0, 0, 2, 0x10, 7]),
      Buffer.from([0, 0, 0, 0, 0]),
    ]);
    await serve({
      [WATCH]: {
        stream: (call) => {
          expect(call.openFrame(10)).toBeUndefined();
          call.writeFramed(framed, framed.length, 2);
          call.fail(Status.UNAVAILABLE, "gone");
          call.end();
          expect(call.write(framed)).toBe(false);
        },
      },
    });
    expect(await ask("/v3/watch", "{}")).toMatchObject({
      status: 200,
      body: '{"result":{"watch_id":"7"}}\n{"result":{}}\n{"error":{"code":14,"message":"gone"}}\n',
    });
    expect(ended).toEqual([[WATCH, Status.UNAVAILABLE]]);
  });

  it("refuses the body of a call that takes one message", async () => {
    await serve({
      [SNAPSHOT]: {
        stream: (call) => {
          call.onMessage = () => call.write(Buffer.from([0x10, 5]));
          call.onHalfClose = () => call.end();
        },
      },
    });
    expect((await ask("/v3/maintenance/snapshot", "x")).status).toBe(400);
    expect(ended).toEqual([]);
    expect((await ask("/v3/maintenance/snapshot", "")).body).toBe(
      '{"result":{"remaining_bytes":"5"}}\n',
    );
  });

  it("is cancelled when its client goes, or does not read", async () => {
    let mayGoOn: boolean | undefined;
    let isTold = false;
    const cancelled = new Promise<void>((resolve) => {
      void serve(
        {
          [WATCH]: {
            stream: (call) => {
              call.onCancel = resolve;
              respondToWatch(call, 1);
            },
          },
          [SNAPSHOT]: {
            stream: (call) => {
              const message = etcdserverpb.SnapshotResponse.encode(
                etcdserverpb.SnapshotResponse.fromPartial({ blob: Buffer.alloc(8_000_000) }),
              ).finish();
              call.onCancel = () => {
                isTold = true;
              };
              call.write(message);
              mayGoOn = call.write(message);
            },
          },
        },
        { limits: { streamQueueBytesMax: 100_000 } },
      ).then(() => {
        const { sent, response, parts } = begin("/v3/watch");
        response.catch(() => {});
        sent.write("{}");
        const poll = setInterval(() => {
          if (parts.length === 0) return;
          clearInterval(poll);
          sent.destroy();
        }, 1);
      });
    });
    await cancelled;
    expect(ended).toEqual([[WATCH, Status.CANCELLED]]);
    const response = await ask("/v3/maintenance/snapshot", "");
    expect([mayGoOn, isTold]).toEqual([false, true]);
    expect(response.body).toMatch(/\{"error":\{"code":8,"message":"too many messages wait/);
  });

  it("has a bound of its own, and leaves that of single calls alone", async () => {
    const limits = { openCallsMax: 1, longLivedCallsMax: 1 };
    await serve(
      {
        [WATCH]: { stream: (call) => void respondToWatch(call, 1) },
        [RANGE]: { unary: (call) => call.respond(Buffer.alloc(0)) },
      },
      { limits },
    );
    const { sent, response, parts } = begin("/v3/watch");
    response.catch(() => {});
    sent.write("{}");
    await expect.poll(() => parts.length).toBeGreaterThan(0);
    expect((await ask("/v3/kv/range", "{}")).status).toBe(200);
    expect((await ask("/v3/watch", "{}")).status).toBe(429);
    sent.destroy();
  });

  it("fails when its client goes on sending to a handler that has paused", async () => {
    const cancels: boolean[] = [];
    const stream: Open = (call) => {
      call.onCancel = () => cancels.push(call.cancelled);
      call.pause();
    };
    await serve({ [WATCH]: { stream } }, { limits: { streamWaitingBytesMax: 10_000 } });
    const response = await ask("/v3/watch", "{}".repeat(1_000));
    expect(response.body).toMatch(/"code":8,"message":"too many messages wait for the server/);
    expect(cancels).toEqual([true]);
  });
});
