import { decodeProposal, ProposalField, raftinternalpb } from "@kvorum/api";

/** The first byte of a put, a delete and a transaction, which are nearly all entries. */
const WRITE_TAGS = [ProposalField.put, ProposalField.deleteRange, ProposalField.txn].map(
  (field) => (field << 3) | 2,
);

/**
 * An entry's data as it is archived; its effect on the store is the same. A login holds enough to
 * rebuild a live token, and an etcd member logs a password that a client sent needlessly. The
 * result depends on the entry alone, since members compare it.
 */
export function withoutSecrets(data: Uint8Array): Uint8Array {
  if (WRITE_TAGS.includes(data[0]!)) return data;
  const request = decodeProposal(data).other;
  if (request === undefined) return data;
  const { authenticate: login, authUserAdd: add, authUserChangePassword: change } = request;
  let cleaned: Partial<raftinternalpb.InternalRaftRequest>;
  if (login) cleaned = { authenticate: { ...login, password: "", simpleToken: "" } };
  else if (add?.password && (add.hashedPassword || add.options?.noPassword)) {
    cleaned = { authUserAdd: { ...add, password: "" } };
  } else if (change?.password && change.hashedPassword) {
    cleaned = { authUserChangePassword: { ...change, password: "" } };
  } else return data;
  return raftinternalpb.InternalRaftRequest.encode({ ...request, ...cleaned }).finish();
}
