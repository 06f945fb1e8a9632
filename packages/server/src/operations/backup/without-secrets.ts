import { decodeProposal, ProposalField, raftinternalpb } from "@kvorum/api";

/** The first byte of a put, a delete and a transaction, which are nearly all entries. */
const WRITE_TAGS = [ProposalField.put, ProposalField.deleteRange, ProposalField.txn].map(
  (field) => (field << 3) | 2,
);

/**
 * Removes secrets from an entry before it is archived, without changing its effect on the store. A
 * login holds enough to rebuild a live token. And an etcd member logs a plain password even where
 * it isn't needed. The result must depend on the entry alone, since members compare its
 * fingerprint.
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
