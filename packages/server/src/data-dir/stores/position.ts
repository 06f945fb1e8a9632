import { CONSISTENT_INDEX_KEY } from "@kvorum/backends/digest";
import { type LogIndex, type Term, utf8 } from "@kvorum/base";
import { storedNumber } from "@kvorum/mvcc";
import type { ConfState } from "@kvorum/raft";

/**
 * The Raft position that the engine's content stands for: records of the bucket "meta", written in
 * the same commit as that content.
 */
export interface Position {
  readonly index: LogIndex;
  readonly term: Term;
}

const TERM_KEY = utf8("term");
const CONF_STATE_KEY = utf8("confState");
const STORAGE_VERSION_KEY = utf8("storageVersion");
const NUMBER_BYTES = 8;

export type Get = (bucket: "meta", key: Uint8Array) => Uint8Array | undefined;
type Put = (bucket: "meta", key: Uint8Array, value: Uint8Array) => void;

/** @throws MvccError "LOST" for a value that is no such number */
export function readPosition(get: Get): Position {
  return {
    index: storedNumber(get("meta", CONSISTENT_INDEX_KEY), "meta/consistent_index"),
    term: storedNumber(get("meta", TERM_KEY), "meta/term"),
  };
}

/** What follows the term. etcd and Kvorum 0.3.0 ignore it, and drop it with their next commit. */
export function readHistoryBytes(get: Get): Uint8Array | undefined {
  const value = get("meta", TERM_KEY);
  return value !== undefined && value.length > NUMBER_BYTES
    ? value.subarray(NUMBER_BYTES)
    : undefined;
}

/**
 * A `BufferedBackend` and `fillStore` append the store's digest to the index.
 * @param history is appended to the term
 */
export function writePosition(put: Put, position: Position, history?: Uint8Array): void {
  put("meta", CONSISTENT_INDEX_KEY, numberToBytes(position.index));
  const term = numberToBytes(position.term);
  put("meta", TERM_KEY, history === undefined ? term : Buffer.concat([term, history]));
}

/** JSON of raftpb.ConfState with ids as decimal numbers, empty fields left out. */
export function writeConfState(put: Put, state: ConfState): void {
  const fields: string[] = [];
  const list = (name: string, ids: readonly bigint[]) => {
    if (ids.length > 0) fields.push(`"${name}":[${ids.join(",")}]`);
  };
  list("voters", state.voters);
  list("learners", state.learners);
  list("voters_outgoing", state.votersOutgoing);
  list("learners_next", state.learnersNext);
  if (state.autoLeave) fields.push('"auto_leave":true');
  put("meta", CONF_STATE_KEY, utf8(`{${fields.join(",")}}`));
}

/** "X.Y.0"; "3.5.0" for content of that age, which has a term but no version; empty when unknown. */
export function readStorageVersion(get: Get): string {
  const stored = get("meta", STORAGE_VERSION_KEY);
  if (stored !== undefined) return Buffer.from(stored).toString("utf8");
  return get("meta", TERM_KEY) === undefined ? "" : "3.5.0";
}

export function writeStorageVersion(put: Put, version: string): void {
  put("meta", STORAGE_VERSION_KEY, utf8(version));
}

function numberToBytes(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(NUMBER_BYTES);
  bytes.writeBigUInt64BE(BigInt(value));
  return bytes;
}
