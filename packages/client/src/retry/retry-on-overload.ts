import { nodeClock } from "@kvorum/base/node";
import { asClientError } from "../client-error.ts";
import { limits } from "../limits.ts";
import { backOff } from "./back-off.ts";
import { isTransientRefusal } from "./retries.ts";

/**
 * Retries a call of a lock, an election or a paged list while the member rejects it as overloaded
 * or drops the proposal. A failure would cost the position in the queue, or the pages read so far.
 * @param call ends the retries through its own signal
 * @throws what `call` throws; an overload error only after `waitMsMax`
 */
export async function retryOnOverload<Result>(
  call: () => Promise<Result>,
  waitMsMax: number = limits.overloadWaitMsMax,
): Promise<Result> {
  const endMs = nodeClock.nowMs() + waitMsMax;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      const failure = asClientError(error);
      // The transport has already retried "no leader".
      const isTransient = isTransientRefusal(failure) && failure.refusal !== "noLeader";
      if (!isTransient || nodeClock.nowMs() >= endMs) throw error;
      await backOff(limits.retryWaitMsMax);
    }
  }
}
