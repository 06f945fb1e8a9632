import { apiError, etcdserverpb } from "@kvorum/api";
import { createPrng, SimulatedClock } from "@kvorum/base";
import type { Method, StreamCall, UnaryCall } from "@kvorum/grpc";
import { beforeEach, describe, expect, test, vi } from "vitest";
import type { ReadOwner } from "../../replication/consensus/read-index.ts";
import { WorkQueue } from "../../shared/admission/work-queue.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { authLimits } from "../../state-machine/auth/limits.ts";
import { RequestRefusals } from "../../state-machine/auth/request-refusals.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import { enableUsers } from "../../testing/enable-users.ts";
import { openContent } from "../../testing/open-content.ts";
import { applyCallRules } from "./call/call-rules.ts";
import { Identities } from "./call/identities.ts";
import { KvService, type KvServiceOptions } from "./kv/kv.ts";
import { LeaseService, type LeaseServiceOptions } from "./lease/lease.ts";
import { WatchService } from "./watch/watch.ts";
import type { WatchHistory } from "./watch/watch-history.ts";

/** What a user who may read some keys, and write none, gets from the services. */

const { LeaseKeepAliveRequest, LeaseTimeToLiveRequest, RangeRequest, WatchRequest, WatchResponse } =
  etcdserverpb;
const DENIED = "etcdserver: permission denied";

let clock: SimulatedClock;
let opened: OpenedStore;
let identities: Identities;
let heard: string[];

beforeEach(async () => {
  clock = new SimulatedClock();
  opened = await openContent(clock);
  const { auth } = opened;
  enableUsers(auth);
  identities = new Identities({ auth, takesCommonNames: false, logger: recordingLogger() });
  heard = [];
});

function callWith(token: string): UnaryCall & StreamCall {
  const writeParts = (parts: readonly Uint8Array[]) => {
    heard.push(WatchResponse.decode(Buffer.concat(parts)).cancelReason || "created");
    return true;
  };
  return {
    metadata: new Map([["token", token]]),
    peer: {},
    writeParts,
    pause: () => heard.push("paused"),
    resume: () => heard.push("resumed"),
    fail: (_code: number, text: string) => heard.push(text),
  } as unknown as UnaryCall & StreamCall;
}

function ask(method: Method, request: Uint8Array, token = "ann.1"): void {
  const call = callWith(token);
  if (method.kind === "unary") method.handle(call, Buffer.from(request));
  else method.open(call);
  call.onMessage?.(Buffer.from(request));
}

describe("a range", () => {
  const RANGE = RangeRequest.fromPartial({
    key: Buffer.from("a"),
    rangeEnd: Buffer.from("b"),
    serializable: true,
  });
  /** Asks for it. @returns gives it its turn */
  function queue(token: string, whileReading = () => {}, name = "Range"): () => void {
    let begin = () => {};
    const readQueue = {
      runShortFirst(_call: unknown, work: () => void) {
        begin = work;
        return new Promise(() => {});
      },
    };
    const store = { gatherRange: () => false, range: whileReading, rangeChunks: whileReading };
    const service = new KvService({
      opened: { auth: opened.auth, store },
      identities,
      readQueue,
      refusals: new RequestRefusals(opened.auth, () => opened.lessor),
      responder: { respond: () => heard.push("responded") },
    } as unknown as KvServiceOptions);
    const method = new Map(service.methods()).get(`/etcdserverpb.KV/${name}`)!;
    ask(method, RangeRequest.encode(RANGE).finish(), token);
    return begin;
  }

  test("during which the rights have changed gets no response", () => {
    expect(queue("ann.1", () => opened.auth.changed())).toThrow("auth store is old");
  });

  test("is checked by the rights that hold when its turn comes", () => {
    const begin = queue("ann.1");
    opened.auth.changed();
    begin();
    expect(heard).toEqual(["responded"]);
  });

  test("as a stream reads nothing by the rights from before its turn", () => {
    const begin = queue("ann.1", () => heard.push("read"), "RangeStream");
    opened.auth.changed();
    expect(begin).toThrow("auth store is old");
    expect(heard).toEqual([]);
  });

  test("that was queued before authentication was turned on needs a user, too", () => {
    const areNeeded = vi.spyOn(identities, "areNeeded", "get").mockReturnValue(false);
    const begin = queue("nobody's");
    areNeeded.mockRestore();
    expect(begin).toThrow("invalid auth token");
  });
});

function snapshotMethod(): Method {
  const open = (call: StreamCall) => {
    call.onMessage = () => heard.push("sent");
  };
  const path = "/etcdserverpb.Maintenance/Snapshot";
  const rules = { auth: opened.auth, identities, reads: { wait() {} }, hasLeader: () => true };
  return applyCallRules([[path, { kind: "stream", open }]], rules)[0]![1];
}

test("no snapshot begins for a stream that has ended while its login was waited for", async () => {
  const [method, call] = [snapshotMethod(), callWith("late.2")];
  if (method.kind === "stream") method.open(call);
  call.onMessage!(Buffer.alloc(0));
  call.onCancel?.();
  opened.auth.tokens.issue({ username: "root", prefix: "late", index: 2, revision: 0 });
  await clock.run(authLimits.tokenWaitMs + authLimits.appliedIndexPollMs);
  expect(heard).toEqual([]);
});

test("a snapshot is checked when it is asked for, not when its stream is opened", async () => {
  const method = snapshotMethod();
  ask(method, new Uint8Array(0), "root.1");
  const early = callWith("root.1");
  if (method.kind === "stream") method.open(early);
  opened.auth.tokens.forget("root");
  early.onMessage!(Buffer.alloc(0));
  await clock.run(authLimits.tokenWaitMs + authLimits.appliedIndexPollMs);
  expect(heard).toEqual(["sent", "etcdserver: invalid auth token"]);
});

describe("a watch", () => {
  let read: ReadOwner;
  const wait = (owner: ReadOwner) => {
    read = owner;
  };

  function watch(rangeEnd: string, token?: string): void {
    const service = new WatchService({
      hub: opened.watchHub,
      history: {} as WatchHistory,
      auth: opened.auth,
      identities,
      clock,
      prng: createPrng(1),
      fragmentBytes: 1_000,
      progressIntervalMs: 1_000,
      reads: { wait },
    });
    const value = { key: Buffer.from("a"), rangeEnd: Buffer.from(rangeEnd) };
    const request = WatchRequest.fromPartial({ requestUnion: { $case: "createRequest", value } });
    ask(service.methods()[0]![1], WatchRequest.encode(request).finish(), token);
  }

  test("needs the right to its whole range", () => {
    for (const rangeEnd of ["c", "d", "\0"]) watch(rangeEnd);
    const denied = expect.stringContaining(DENIED);
    expect(heard).toEqual(["created", denied, denied]);
  });

  test("is not overtaken by later requests while its login is waited for", async () => {
    watch("c", "late.2");
    opened.auth.tokens.issue({ username: "ann", prefix: "late", index: 2, revision: 0 });
    await clock.run(authLimits.tokenWaitMs + authLimits.appliedIndexPollMs);
    expect(heard).toEqual(["paused", "created", "resumed"]);
  });

  describe("whose login is not applied in time", () => {
    beforeEach(async () => {
      watch("c", "late.2");
      await clock.run(authLimits.tokenWaitMs + authLimits.appliedIndexPollMs);
    });

    test("begins when the member has caught up", async () => {
      opened.auth.tokens.issue({ username: "ann", prefix: "late", index: 2, revision: 0 });
      read.ready();
      await clock.run(0);
      expect(heard).toEqual(["paused", "created", "resumed"]);
    });

    test("ends its stream, to be tried again, when the member can't", async () => {
      read.failed(apiError("timeout"));
      await clock.run(0);
      expect(heard).toEqual(["paused", "etcdserver: request timed out"]);
    });

    test("is refused when the cluster has had no such login", async () => {
      read.ready();
      await clock.run(0);
      expect(heard).toEqual(["paused", expect.stringContaining("invalid auth token"), "resumed"]);
    });
  });
});

describe("a lease", () => {
  /** A method of the service, over a lease that has this key alone. */
  function methodOver(key: string, name: string, atLeader?: object): Method {
    const lessor = { spanOf: () => ({ first: key, last: key }) };
    const refusals = new RequestRefusals(opened.auth, () => lessor as never);
    const authority = {
      deadlineMs: () => 7_000,
      renew: () => heard.push("renewed"),
      timeToLive: async () => atLeader ?? new Promise(() => heard.push("listed")),
    };
    const responder = { currentRevision: () => 1 };
    const permissionCheckQueue = new WorkQueue("reads", new SimulatedClock());
    const options = { opened, identities, refusals, authority, responder, permissionCheckQueue };
    const service = new LeaseService({
      clock,
      ...options,
      limits: { largeJobsMax: 1 },
    } as unknown as LeaseServiceOptions);
    return new Map(service.methods()).get(`/etcdserverpb.Lease/${name}`)!;
  }

  test("names its keys only to one who may read them", () => {
    const request = LeaseTimeToLiveRequest.encode({ ID: 1n, keys: true }).finish();
    ask(methodOver("a", "LeaseTimeToLive"), request);
    expect(() => ask(methodOver("z", "LeaseTimeToLive"), request)).toThrow(DENIED);
    expect(heard).toEqual(["listed"]);
  });

  test("names no key that only the leader knows of, either", async () => {
    const request = LeaseTimeToLiveRequest.encode({ ID: 1n, keys: true }).finish();
    ask(methodOver("a", "LeaseTimeToLive", { keyChunks: [Buffer.from("\x2a\x01z")] }), request);
    await clock.run(0);
    expect(heard).toEqual([DENIED]);
  });

  test("is renewed only by one who may write its keys", () => {
    const request = LeaseKeepAliveRequest.encode({ ID: 1n }).finish();
    ask(methodOver("a", "LeaseKeepAlive"), request, "root.1");
    ask(methodOver("a", "LeaseKeepAlive"), request);
    expect(heard).toEqual(["renewed", DENIED, "paused"]);
  });
});
