import type { Clock, Timer } from "@kvorum/base";
import { asClientError, type ClientError } from "../client-error.ts";
import type { CallOptions } from "../client-options.ts";
import { limits } from "../limits.ts";
import type { Call } from "../transport/call.ts";
import type { Channel } from "../transport/channel.ts";
import type { Connections } from "../transport/connections.ts";
import { listenForAbort, stopListening } from "../transport/listen-for-abort.ts";
import { isTransientRefusal, mayRetry } from "./retries.ts";

const IS_HEDGED = Symbol("is hedged");

/** Marks the options of a short, idempotent request, so that it is sent through `hedged`. */
export function withHedging(options: CallOptions): CallOptions {
  return Object.assign({ [IS_HEDGED]: true }, options);
}

export function isHedged(options: CallOptions): boolean {
  return Object.hasOwn(options, IS_HEDGED);
}

/**
 * Sends a request, and repeats it at a further endpoint every `limits.hedgeMs` until one responds.
 * This is for requests that others wait for, such as a login, which a frozen member must not block.
 * Earlier attempts stay in flight, since the cluster may only be slow.
 * @throws what `attempt` throws. An unavailable or busy endpoint fails the call only if no other
 * attempt is in flight, or the retry time is up.
 */
export function hedged<Response>(
  call: Call,
  { clock, connections }: { readonly clock: Clock; readonly connections: Connections },
  attempt: (call: Call) => Promise<Response>,
): Promise<Response> {
  const hasChoice = connections.hasChoice(call.endpoint);
  if (!hasChoice || call.signal?.aborted) return attempt(call);
  const over = new AbortController();
  const giveUp = () => over.abort(call.signal?.reason);
  listenForAbort(call.signal, giveUp);
  /** Oldest first. */
  const open: Call[] = [];
  const isBusy = (channel: Channel) => open.some((one) => one.channel === channel);
  const noteOvertaken = (winner: Call): void => {
    for (const { channel } of open.slice(0, open.indexOf(winner))) {
      if (channel !== undefined) connections.wasSilent(channel);
    }
  };
  let timer: Timer;
  let failures = 0;
  return new Promise<Response>((resolve, reject) => {
    const send = async (): Promise<void> => {
      if (open.length === connections.count) return;
      const one = { ...call, signal: over.signal, isBusy, channel: undefined };
      open.push(one);
      try {
        resolve(await attempt(one));
        noteOvertaken(one);
      } catch (cause) {
        const error = asClientError(cause);
        call.failedAt = one.failedAt;
        const isFinal = !mayPassElsewhere(error);
        if (isFinal && error.refusal !== undefined) noteOvertaken(one);
        // Slow failures overlap, so waiting until no attempt is open might never end.
        const isLate = call.deadlineMs === undefined && clock.nowMs() >= call.dialDeadlineMs;
        const isSpent = ++failures >= connections.count && isLate && one === open[0];
        open.splice(open.indexOf(one), 1);
        if (open.length === 0 || isFinal || isSpent) reject(cause);
      }
    };
    timer = clock.every(limits.hedgeMs, () => void send());
    void send();
  }).finally(() => {
    timer.clear();
    stopListening(call.signal, giveUp);
    over.abort();
  });
}

function mayPassElsewhere(error: ClientError): boolean {
  const isOfLearner = error.refusal === "notSupportedForLearner";
  return mayRetry(error, "read") || isTransientRefusal(error) || isOfLearner;
}
