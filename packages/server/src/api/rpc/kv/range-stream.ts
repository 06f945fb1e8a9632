import { decodeRangeRequest } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import type { StreamCall } from "@kvorum/grpc";
import type { ReadIndexQueue } from "../../../replication/consensus/read-index.ts";
import type { WorkQueue } from "../../../shared/admission/work-queue.ts";
import { refuse } from "../../../state-machine/auth/auth-applier.ts";
import { type AuthInfo, NOBODY } from "../../../state-machine/auth/auth-info.ts";
import type { RequestRefusals } from "../../../state-machine/auth/request-refusals.ts";
import type { OpenedStore } from "../../../state-machine/store/open-store.ts";
import { failWith } from "../call/guard.ts";
import type { Identities } from "../call/identities.ts";
import { onRequest } from "../call/on-request.ts";
import { Pace } from "../response/pace.ts";
import { fail, type Responder } from "../response/responder.ts";
import { ChunkSender } from "./chunk-sender.ts";
import { validateRange } from "./txn-validation.ts";

export interface RangeStreamOptions {
  readonly opened: OpenedStore;
  readonly clock: Clock;
  readonly identities: Identities;
  readonly refusals: RequestRefusals;
  readonly reads: ReadIndexQueue;
  readonly readQueue: WorkQueue;
  readonly responder: Responder;
  /** --max-request-bytes, which determines the chunk size. */
  readonly requestBytesMax: number;
}

/**
 * KV.RangeStream: sends a range's response in chunks, whose record counts adapt to the records'
 * sizes. Only the last message has the header, `more` and the exact count.
 */
export function openRangeStream(call: StreamCall, options: RangeStreamOptions): void {
  const pace = new Pace(call);
  onRequest(call, (message) => {
    const request = decodeRangeRequest(message);
    validateRange(request);
    const { identities, refusals, opened, requestBytesMax } = options;
    const sendFor = (who: AuthInfo) => {
      identities.follow(call, who, (now = NOBODY) => refusals.range(now, request) === undefined);
      // Permissions may change during the wait, so they are checked when the revision is chosen.
      const open = () => {
        refuse(refusals.range(who, request));
        return opened.store.rangeChunks(request, requestBytesMax, call);
      };
      const end = (isComplete: boolean): void => {
        if (!isComplete) return;
        refuse(opened.auth.staleRefusal(who));
        call.end();
      };
      const clock = options.opened.store.timeBudget;
      const sending = new ChunkSender(call, { ...options, clock, pace, open }).run();
      sending.then(end).catch((error: unknown) => failWith(call, error));
    };
    const begin = () => {
      try {
        identities.identify(call, (who = NOBODY) => sendFor(who));
      } catch (error) {
        failWith(call, error);
      }
    };
    if (request.serializable) begin();
    else options.reads.wait({ ready: begin, failed: (error) => fail(call, error) });
  });
}
