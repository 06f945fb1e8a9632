import { ApiError, decodeMessage, etcdserverpb, mvccpb, v3electionpb } from "@kvorum/api";
import { lastingCopy } from "@kvorum/base";
import type { StreamCall } from "@kvorum/grpc";
import { NOBODY } from "../../../state-machine/auth/auth-info.ts";
import type { AuthStore } from "../../../state-machine/auth/auth-store.ts";
import { failWith } from "../call/guard.ts";
import type { Identities } from "../call/identities.ts";
import { onRequest } from "../call/on-request.ts";
import { KeyQueue, type QueueServiceOptions } from "./key-queue.ts";
import { type LongLivedCaller, longLivedCaller } from "./long-lived-call.ts";
import { watchKeys } from "./watch-keys.ts";

const { LeaderRequest, LeaderResponse } = v3electionpb;
const { NODELETE } = etcdserverpb.WatchCreateRequest_FilterType;
const { DELETE } = mvccpb.Event_EventType;

interface Proclamation {
  readonly header: etcdserverpb.ResponseHeader;
  readonly kv: mvccpb.KeyValue;
}

export interface ObserveOptions extends QueueServiceOptions {
  readonly auth: AuthStore;
  readonly identities: Identities;
}

interface ObserveContext extends ObserveOptions {
  readonly queue: KeyQueue;
}

/**
 * Election.Observe: who leads now, then each proclamation of the leader, and the next leader when it
 * has gone. A leader who came and went between two reads may be left out; the newest never is.
 *
 *     read the first candidate --none--> watch the queue for a put
 *        ^            |                            |
 *        |            v                            v
 *        |         send it <-----------------------+
 *        |            |
 *        +--deleted-- watch its key, send each put
 */
export function openObserve(call: StreamCall, options: ObserveOptions): void {
  const caller = longLivedCaller(call);
  onRequest(call, (message) => {
    const { name } = decodeMessage(LeaderRequest, lastingCopy(message));
    const queue = new KeyQueue(name, options);
    observe(call, caller, { ...options, queue }).catch((error: unknown) => {
      // etcd ends the stream with OK, whatever the error.
      if (error instanceof ApiError) call.end();
      else failWith(call, error);
    });
  });
}

async function observe(
  call: StreamCall,
  caller: LongLivedCaller,
  context: ObserveContext,
): Promise<never> {
  const { auth, identities, client, hub, queue } = context;
  const { signal } = caller;
  const mayRead = (who = NOBODY) => auth.accessRefusal(who, "read", queue.range) === undefined;
  identities.follow(call, await identities.of(call), mayRead);
  for (;;) {
    const { header, kvs } = await client.range(caller, queue.first);
    signal.throwIfAborted();
    const [first] = kvs;
    const leader =
      first === undefined
        ? await nextPut(caller, context, header!.revision)
        : { header: header!, kv: first };
    if (!send(call, leader)) await drained(call, signal);
    await watchKeys(hub, {
      key: leader.kv.key,
      startRevision: leader.header.revision + 1,
      signal,
      take: (response, resume) => {
        call.onDrain = resume;
        let mayGoOn = true;
        for (const { type, kv } of response.events) {
          if (type === DELETE) return "done";
          mayGoOn = send(call, { header: response.header!, kv: kv! });
        }
        return mayGoOn ? "more" : "wait";
      },
    });
  }
}

/** The first key that is put into an empty queue, with the header of its own revision. */
async function nextPut(
  { signal }: LongLivedCaller,
  { hub, queue }: ObserveContext,
  afterRevision: number,
): Promise<Proclamation> {
  let found: Proclamation | undefined;
  await watchKeys(hub, {
    ...queue.range,
    startRevision: afterRevision + 1,
    filters: [NODELETE],
    signal,
    take: ({ header, events }) => {
      const kv = events[0]!.kv!;
      found = { header: { ...header!, revision: kv.modRevision }, kv };
      return "done";
    },
  });
  return found!;
}

/** @returns false on backpressure from the client */
function send(call: StreamCall, proclamation: Proclamation): boolean {
  return call.write(LeaderResponse.encode(proclamation).finish());
}

/** Resolves when the send buffer has drained; rejects with the signal's reason. */
function drained(call: StreamCall, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    signal.addEventListener("abort", abort);
    call.onDrain = () => {
      signal.removeEventListener("abort", abort);
      resolve();
    };
  });
}
