import { apiError, etcdserverpb } from "@kvorum/api";
import type { StreamCall } from "@kvorum/grpc";
import { expect, test } from "vitest";
import { serverLimits } from "../../../shared/limits.ts";
import { KeepAlive, type KeepAliveOptions, type Renewed } from "./keep-alive.ts";

const { LeaseKeepAliveRequest, LeaseKeepAliveResponse } = etcdserverpb;
const REFUSED = 13n;

function serving() {
  const sent: string[] = [];
  const begun: ((renewed: Renewed) => void)[] = [];
  const call = {
    cancelled: false,
    isPaused: false,
    isBackedUp: false,
    onDrain() {},
    onMessage(_: Buffer) {},
    onHalfClose() {},
    write(message: Uint8Array) {
      const { ID, TTL } = LeaseKeepAliveResponse.decode(message);
      sent.push(`${ID}: ${TTL}`);
      return !call.isBackedUp;
    },
    fail: (_: number, text: string) => sent.push(text),
    end: () => sent.push("end"),
    pause: () => Object.assign(call, { isPaused: true }),
    resume: () => Object.assign(call, { isPaused: false }),
  };
  const options = {
    responder: { currentRevision: () => 1, withHeader: (body: Uint8Array) => body },
    renew(id: bigint, done: (renewed: Renewed) => void) {
      if (id === REFUSED) throw apiError("permissionDenied");
      begun.push(done);
    },
  };
  new KeepAlive(call as unknown as StreamCall, options as KeepAliveOptions).serve();
  const ask = (ID: bigint) =>
    call.onMessage(Buffer.from(LeaseKeepAliveRequest.encode({ ID }).finish()));
  return { call, sent, begun, ask };
}

test("renewals of a stream are under way together, and get their responses in order", () => {
  const { call, sent, begun, ask } = serving();
  for (const id of [1n, 2n, 3n]) ask(id);
  call.onHalfClose();
  begun[1]!(20);
  expect(sent).toEqual([]);
  begun[0]!(0);
  expect(sent).toEqual(["1: 0", "2: 20"]);
  begun[2]!(30);
  expect(sent.slice(2)).toEqual(["3: 30", "end"]);
});

test("a refusal ends the stream behind the responses before it, and no more is read", () => {
  const { call, sent, begun, ask } = serving();
  ask(1n);
  ask(REFUSED);
  expect([sent, call.isPaused]).toEqual([[], true]);
  begun[0]!(10);
  expect(sent).toEqual(["1: 10", "etcdserver: permission denied"]);
});

test("nothing is sent behind a failure", () => {
  const { call, sent, begun, ask } = serving();
  for (const id of [1n, 2n, 3n]) ask(id);
  begun[0]!({ error: apiError("noLeader") });
  begun[1]!(20);
  begun[2]!({ error: apiError("noLeader") });
  call.onHalfClose();
  expect(sent).toEqual(["etcdserver: no leader"]);
});

test("a stream is not read on while many of its renewals are open", () => {
  const { call, begun, ask } = serving();
  while (!call.isPaused) ask(1n);
  expect(begun).toHaveLength(serverLimits.keepAlivesOpenMax);
  begun[0]!(10);
  expect(call.isPaused).toBe(false);
});

test("a stream is not read on while its client does not read the responses", () => {
  const { call, begun, ask } = serving();
  call.isBackedUp = true;
  ask(1n);
  begun[0]!(10);
  expect(call.isPaused).toBe(true);
  call.onDrain();
  expect(call.isPaused).toBe(false);
});
