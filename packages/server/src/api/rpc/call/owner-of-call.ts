import type { UnaryCall } from "@kvorum/grpc";
import type { ProposalOwner } from "../../../state-machine/apply/pending-proposals.ts";
import { fail } from "../response/responder.ts";
import { recordOf } from "./call-hook.ts";

/** Responds to a call once its proposal is applied. `failed` is only told of a failure. */
export type OnApplied = Pick<ProposalOwner, "applied"> & Partial<Pick<ProposalOwner, "failed">>;

/**
 * The owner of a proposal made for `call`. It passes errors to the call, and is over once the call
 * is cancelled.
 */
export function ownerOfCall(call: UnaryCall, { applied, failed }: OnApplied): ProposalOwner {
  const record = recordOf(call);
  record?.proposed();
  return {
    client: call.peer,
    get isOver() {
      return call.cancelled;
    },
    applied(response) {
      record?.applied(response);
      applied(response);
    },
    failed(error) {
      record?.failed(error);
      failed?.(error);
      fail(call, error);
    },
  };
}
