import { nodeClock } from "@kvorum/base/node";
import { asClientError } from "../client-error.ts";
import { limits } from "../limits.ts";
import { backOff } from "./back-off.ts";
import { isTransientRefusal } from "./retries.ts";

/**
 * Retries a lock or election call while the member rejects it as overloaded or drops the proposal.
 * A lock's caller expects to wait, and a failure would cost its position in the queue.
 * @param call ends the retries through its own signal
 * @throws what `call` throws; an overload error only after `limits.overloadWaitMsMax`
 */
export async function retryOnOverload<Result>(call: () => Promise<Result>): Promise<Result> {
  const endMs = nodeClock.nowMs() + limits.overloadWaitMsMax;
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
