import { varintSize, writeVarint } from "@kvorum/base";
import type { CallState, Operation } from "../load/operation.ts";
import { headerRevision } from "../load/proto-scan.ts";
import { txnFault } from "../load/txn-response.ts";
import { fieldBytes, putFieldHead } from "../load/wire-write.ts";
import type { StoredObjects } from "./stored-objects.ts";

/** Puts or deletes some objects, if none of them has changed since it was known. */
interface Change {
  readonly number: number;
  /** What the key's mod revision must be; 0 for an object that is not there yet. */
  readonly revision: number;
  readonly key: Buffer;
  /** Undefined deletes it. */
  readonly value: Buffer | undefined;
}

/** `target = MOD` of a Compare; `result = EQUAL` is the default and left out. */
const COMPARE_MOD = Buffer.from([0x10, 2]);

/**
 * One optimistic transaction, as the API server makes them (`If(ModRevision(key) = known).Then(…)`
 * in k8s.io/apiserver's etcd3 store), of one object or, to fill a store, of several:
 *
 *     compare = 1 { target = MOD, key = 3, mod_revision = 6 }      one for each object
 *     success = 2 { request_put = 2 { key = 1, value = 2 } }       or
 *                 { request_delete_range = 3 { key = 1 } }
 */
class ObjectWrite implements Operation {
  readonly path = "/etcdserverpb.KV/Txn";
  readonly makesRevision = true;
  readonly requestBytesMax: number;
  readonly #objects: StoredObjects;
  readonly #changes: readonly Change[];

  constructor(objects: StoredObjects, changes: readonly Change[]) {
    this.#objects = objects;
    this.#changes = changes;
    this.requestBytesMax = changes.reduce(
      (sum, change) =>
        sum + fieldBytes(compareBytes(change)) + fieldBytes(fieldBytes(requestBytes(change))),
      0,
    );
  }

  write(into: Buffer, from: number): number {
    let at = from;
    for (const change of this.#changes) at = writeCompare(into, at, change);
    for (const change of this.#changes) at = writeOp(into, at, change);
    return at;
  }

  check(bytes: Buffer, start: number, end: number, state: CallState): string | undefined {
    state.revision = headerRevision(bytes, start, end);
    const fault = txnFault({ bytes, start, end }, this.#changes.length);
    if (fault !== undefined) return fault;
    for (const { number, value } of this.#changes) {
      if (value === undefined) this.#objects.wasDeleted(number, state.revision);
      else this.#objects.wasPut(number, state.revision);
    }
    return undefined;
  }
}

function compareBytes({ key, revision }: Change): number {
  return COMPARE_MOD.length + fieldBytes(key.length) + 1 + varintSize(revision);
}

function writeCompare(into: Buffer, from: number, change: Change): number {
  let at = putFieldHead(into, from, 1, compareBytes(change));
  at += COMPARE_MOD.copy(into, at);
  at = putField(into, at, 3, change.key);
  into[at] = 6 << 3;
  return writeVarint(into, at + 1, change.revision);
}

function requestBytes({ key, value }: Change): number {
  return fieldBytes(key.length) + (value === undefined ? 0 : fieldBytes(value.length));
}

function writeOp(into: Buffer, from: number, change: Change): number {
  const { key, value } = change;
  let at = putFieldHead(into, from, 2, fieldBytes(requestBytes(change)));
  at = putFieldHead(into, at, value === undefined ? 3 : 2, requestBytes(change));
  at = putField(into, at, 1, key);
  return value === undefined ? at : putField(into, at, 2, value);
}

function putField(into: Buffer, from: number, field: number, bytes: Buffer): number {
  const at = putFieldHead(into, from, field, bytes.length);
  return at + bytes.copy(into, at);
}

/** Creates the next objects in one transaction: as many as have `bytes`, at least one. */
export function createObjects(objects: StoredObjects, bytes: number): Operation {
  const changes: Change[] = [];
  let sum = 0;
  while (changes.length < OPERATIONS_MAX && (changes.length === 0 || sum < bytes)) {
    const number = objects.next();
    const value = objects.population.valueAt(number, 1);
    changes.push({ number, revision: 0, key: objects.population.keyOf(number), value });
    sum += value.length;
  }
  return new ObjectWrite(objects, changes);
}

/** etcd's `--max-txn-ops`. */
const OPERATIONS_MAX = 128;

/** Puts the next state of an object. */
export function updateObject(objects: StoredObjects, number: number): Operation {
  const key = objects.population.keyOf(number);
  const value = objects.population.valueAt(number, objects.versionOf(number) + 1);
  return new ObjectWrite(objects, [{ number, revision: objects.take(number), key, value }]);
}

export function deleteObject(objects: StoredObjects, number: number): Operation {
  const key = objects.population.keyOf(number);
  return new ObjectWrite(objects, [
    { number, revision: objects.take(number), key, value: undefined },
  ]);
}
