import { ProtoScan } from "../load/proto-scan.js";
import { type Bytes, type ReadObject, readObject } from "./object-reads.js";
import type { StoredObjects } from "./stored-objects.js";

const scan = new ProtoScan();

/**
 * What is wrong with an event of a watch with `prev_kv`: `type = 1`, `kv = 2`, `prev_kv = 3`. Both
 * values are compared with what was put, and the old one must be the version before the new one.
 */
export function eventFault(
  objects: StoredObjects,
  { bytes, start, end }: Bytes,
): string | undefined {
  let isDeletion = false;
  let now: ReadObject | undefined;
  let before: ReadObject | undefined;
  scan.reset(bytes, start, end);
  while (scan.next()) {
    const record = { bytes, start: scan.start, end: scan.end };
    if (scan.field === 1) isDeletion = scan.varint === 1;
    else if (scan.field === 2) now = readObject(objects, record);
    else if (scan.field === 3) before = readObject(objects, record);
  }
  if (now === undefined) return "an event without its key";
  // A deletion's event has only the key.
  if (!isDeletion && now.fault !== undefined) return now.fault;
  if (before === undefined) return now.version === 1 ? undefined : "an event without the old value";
  if (before.number !== now.number) return "an event with the old value of another object";
  // The response to a deletion leaves the count of an object's puts as it was.
  const version = isDeletion ? objects.versionOf(now.number) : now.version - 1;
  return before.version === version ? before.fault : "an event with an older value than the last";
}
