import { varintEnd, varintValue } from "@kvorum/base";
import { formatError } from "./format.ts";
import { keyText } from "./key-map.ts";

const REVISION_BYTES = 17;
const TOMBSTONE_MARK = 0x74;
const KEY_FIELD = 1;
const WIRE_VARINT = 0;
const WIRE_FIXED64 = 1;
const WIRE_BYTES = 2;
const WIRE_FIXED32 = 5;

/** Parses records of bucket "key" in place, one at a time, without an object for each. */
export class RevisionReader {
  main = 0;
  isTombstone = false;
  readonly #path: string;
  #bytes: Buffer = Buffer.alloc(0);
  #keyStart = 0;
  #keyEnd = 0;

  /** @param path the file to name in errors */
  constructor(path: string) {
    this.#path = path;
  }

  /**
   * Parses the revision at `[start, valueStart)` and the `mvccpb.KeyValue` at `[valueStart, end)`.
   * @throws BackendError "FORMAT"
   */
  read(bytes: Buffer, start: number, valueStart: number, end: number): void {
    const length = valueStart - start;
    this.isTombstone = length === REVISION_BYTES + 1 && bytes[valueStart - 1] === TOMBSTONE_MARK;
    if (length !== REVISION_BYTES && !this.isTombstone) {
      const hex = bytes.toString("hex", start, valueStart);
      throw formatError(this.#path, `cannot parse revision key: (hex)${hex}`);
    }
    this.#bytes = bytes;
    if (!this.#findKey(valueStart, end)) {
      const hex = bytes.toString("hex", start, valueStart);
      throw formatError(this.#path, `cannot unmarshal value, key: (hex)${hex}`);
    }
    this.main = mainRevision(bytes, start);
  }

  /** The record's key, for a `KeyMap`. It is empty in the record that `--bump-revision` writes. */
  key(): string {
    return keyText(this.#bytes, this.#keyStart, this.#keyEnd);
  }

  /** Finds field 1. @returns false if the bytes are no protobuf message */
  #findKey(recordStart: number, recordEnd: number): boolean {
    const bytes = this.#bytes;
    this.#keyStart = this.#keyEnd = recordStart;
    for (let at = recordStart; at < recordEnd;) {
      const tagEnd = varintEnd(bytes, at, recordEnd);
      if (tagEnd < 0) return false;
      const tag = varintValue(bytes, at, tagEnd);
      const field = Math.floor(tag / 8);
      const wireType = tag % 8;
      let start = tagEnd;
      let end = -1;
      if (wireType === WIRE_VARINT) end = varintEnd(bytes, start, recordEnd);
      else if (wireType === WIRE_FIXED64) end = start + 8;
      else if (wireType === WIRE_FIXED32) end = start + 4;
      else if (wireType === WIRE_BYTES) {
        const sizeEnd = varintEnd(bytes, start, recordEnd);
        if (sizeEnd < 0) return false;
        end = sizeEnd + varintValue(bytes, start, sizeEnd);
        start = sizeEnd;
      }
      if (field === 0 || end < 0 || end > recordEnd) return false;
      if (field === KEY_FIELD) {
        if (wireType !== WIRE_BYTES) return false;
        this.#keyStart = start;
        this.#keyEnd = end;
      }
      at = end;
    }
    return true;
  }
}

/** The main revision of the revision key at `at`: 8 big-endian bytes, signed as in etcd. */
export function mainRevision(bytes: Buffer, at = 0): number {
  return bytes.readInt32BE(at) * 2 ** 32 + bytes.readUInt32BE(at + 4);
}
