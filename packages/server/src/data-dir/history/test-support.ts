import { raftinternalpb } from "@kvorum/api";
import { type Entry, EntryType } from "@kvorum/raft";

const { InternalRaftRequest } = raftinternalpb;

/** An entry with the proposal of that id; a leader's empty entry if the id is 0. */
export function entryOf(fields: { index: number; term: number; id?: number }): Entry {
  const { index, term, id = 0 } = fields;
  const request = InternalRaftRequest.fromPartial({ header: { ID: BigInt(id) }, put: {} });
  const data = id === 0 ? new Uint8Array(0) : InternalRaftRequest.encode(request).finish();
  return { type: EntryType.Normal, index, term, data };
}

/** A log from index 1 on. Each term is a list of its entries' proposal ids. */
export function logOf(terms: Readonly<Record<number, readonly number[]>>): Entry[] {
  return Object.entries(terms)
    .flatMap(([term, ids]) => ids.map((id) => ({ term: Number(term), id })))
    .map((fields, i) => entryOf({ ...fields, index: i + 1 }));
}
