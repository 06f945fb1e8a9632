import { type ProposalField, type ProposalUser, raftinternalpb } from "@kvorum/api";
import type { AppliedResponse } from "../../../state-machine/apply/applied-response.ts";
import type { ProposalOwner } from "../../../state-machine/apply/pending-proposals.ts";
import type { ProposalIds } from "./proposal-ids.ts";
import type { Proposer } from "./proposer.ts";

/**
 * Proposes a request of the member's own. Resolves when it is applied on this member.
 * @throws ApiError why it was refused, not accepted or not applied in time; leaderChanged when it
 *   may have been lost with its leader
 */
export function proposeOnce(
  proposer: Proposer,
  field: ProposalField,
  request: Uint8Array,
): Promise<AppliedResponse> {
  return new Promise((resolve, reject) => {
    const owner = { applied: resolve, failed: reject, endsWithTerm: true };
    proposer.propose(field, request, owner);
  });
}

const { InternalRaftRequest } = raftinternalpb;

/**
 * Like `proposeOnce`, for an internal request that has no corresponding client message.
 * @throws ApiError as `proposeOnce`
 */
export function proposeInternal(
  { proposer, ids }: { readonly proposer: Proposer; readonly ids: ProposalIds },
  request: Partial<raftinternalpb.InternalRaftRequest>,
): Promise<AppliedResponse> {
  return new Promise((resolve, reject) => {
    proposeRequest({ proposer, ids }, request, { applied: resolve, failed: reject });
  });
}

/**
 * Proposes a request of any kind.
 * @param user on whose behalf, with authentication on
 * @throws ApiError tooManyRequests | requestTooLarge | stopped; the owner is then not called
 */
export function proposeRequest(
  { proposer, ids }: { readonly proposer: Proposer; readonly ids: ProposalIds },
  request: Partial<raftinternalpb.InternalRaftRequest>,
  owner: ProposalOwner,
  user: ProposalUser = { username: "", revision: 0 },
): void {
  const id = ids.next();
  const data = InternalRaftRequest.encode({
    ...InternalRaftRequest.decode(new Uint8Array()),
    ...request,
    header: { ID: id, username: user.username, authRevision: user.revision },
  }).finish();
  proposer.proposeEncoded(Number(BigInt.asUintN(48, id)), data, owner);
}
