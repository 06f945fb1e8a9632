import { etcdserverpb } from "@kvorum/api";
import { createPrng, SimulatedClock } from "@kvorum/base";
import type { StreamCall } from "@kvorum/grpc";
import { expect, it } from "vitest";
import { openContent } from "../../../testing/open-content.ts";
import type { Identities } from "../call/identities.ts";
import { WatchService } from "./watch.ts";
import type { WatchHistory } from "./watch-history.ts";

const { WatchRequest } = etcdserverpb;

it("a stream is a feed as long as it has few watchers", async () => {
  const clock = new SimulatedClock();
  const { watchHub: hub, auth } = await openContent(clock);
  const identities = { areNeeded: false, follow() {} } as unknown as Identities;
  const limits = { fragmentBytes: 1_000, progressIntervalMs: 1_000 };
  const service = new WatchService({
    hub,
    history: {} as WatchHistory,
    auth,
    identities,
    reads: { wait() {} },
    clock,
    prng: createPrng(1),
    ...limits,
  });
  const [, method] = service.methods()[0]!;
  const call = { metadata: new Map(), peer: {}, writeParts: () => true } as unknown as StreamCall;
  if (method.kind === "stream") method.open(call);
  const isFeedAfter = (request: Parameters<typeof WatchRequest.fromPartial>[0]) => {
    call.onMessage!(Buffer.from(WatchRequest.encode(WatchRequest.fromPartial(request)).finish()));
    return call.isFeed;
  };
  const create = { $case: "createRequest", value: { key: Buffer.from("k") } } as const;
  const feeds = Array.from({ length: 17 }, () => isFeedAfter({ requestUnion: create }));
  expect(feeds).toEqual([...Array(16).fill(true), false]);
  const cancel = { $case: "cancelRequest", value: { watchId: 3n } } as const;
  expect(isFeedAfter({ requestUnion: cancel })).toBe(true);
});
