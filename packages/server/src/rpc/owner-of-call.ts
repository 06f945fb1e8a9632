import type { UnaryCall } from "@kvorum/grpc";
import type { ProposalOwner } from "../apply/pending-proposals.js";
import { fail } from "./reply.js";

/** How a call is answered once its proposal is applied. */
export type Answer = Pick<ProposalOwner, "applied">;

/** Waits for a proposal in the name of `call`: fails it, and is over when its client has gone. */
export function ownerOfCall(call: UnaryCall, { applied }: Answer): ProposalOwner {
  return {
    client: call.peer,
    get isOver() {
      return call.cancelled;
    },
    applied,
    failed: (error) => fail(call, error),
  };
}
