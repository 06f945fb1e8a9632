import type { CallState, Operation } from "../load/operation.ts";
import { headerRevision, ProtoScan } from "../load/proto-scan.ts";
import { fieldBytes, putFieldHead } from "../load/wire-write.ts";
import type { StoredObjects } from "./stored-objects.ts";

const scan = new ProtoScan();

export interface Bytes {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

/** What a response said of one object. */
export interface ReadObject {
  /** -1 where it was no object of the population. */
  readonly number: number;
  /** Lies in the response. */
  readonly key: Buffer;
  readonly version: number;
  readonly fault: string | undefined;
}

/**
 * Compares a record with what was put: `key = 1`, `version = 4`, `value = 5` of a KeyValue. The
 * value must be that of its version, and the version no older than `leastVersion` says.
 */
export function readObject(
  objects: StoredObjects,
  { bytes, start, end }: Bytes,
  leastVersion = 1,
): ReadObject {
  const { population } = objects;
  let key = bytes.subarray(0, 0);
  let version = 0;
  let [from, to] = [0, 0];
  scan.reset(bytes, start, end);
  while (scan.next()) {
    if (scan.field === 1) key = bytes.subarray(scan.start, scan.end);
    else if (scan.field === 4) version = scan.varint;
    else if (scan.field === 5) [from, to] = [scan.start, scan.end];
  }
  const number = population.numberOf(key);
  const read = { number, key, version };
  if (number < 0 || number >= objects.created) return { ...read, fault: "an unknown object" };
  if (version < leastVersion) return { ...read, fault: "an object in an old version" };
  if (!key.equals(population.keyOf(number)))
    return { ...read, fault: "an object under another key" };
  const isRight = population.valueAt(number, version).compare(bytes, from, to) === 0;
  return { ...read, fault: isRight ? undefined : "an object with another value than was put" };
}

const response = new ProtoScan();

/** A linearizable range of one object: its value is compared byte by byte. */
export function rangeObject(objects: StoredObjects, number: number): Operation {
  const key = objects.population.keyOf(number);
  const leastVersion = objects.versionOf(number);
  return {
    path: "/etcdserverpb.KV/Range",
    makesRevision: false,
    requestBytesMax: fieldBytes(key.length),
    write(into: Buffer, at: number): number {
      const start = putFieldHead(into, at, 1, key.length);
      return start + key.copy(into, start);
    },
    check(bytes: Buffer, start: number, end: number, state: CallState): string | undefined {
      state.revision = headerRevision(bytes, start, end);
      if (state.revision < 2) return "a range's response has no header with a revision";
      let fault: string | undefined = "an object that was put is not there";
      response.reset(bytes, start, end);
      while (response.next()) {
        if (response.field !== 2) continue;
        const read = readObject(
          objects,
          { bytes, start: response.start, end: response.end },
          leastVersion,
        );
        fault = read.number === number ? read.fault : "another object than was asked for";
      }
      return fault;
    },
  };
}
