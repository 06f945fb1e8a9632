import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { WireReader } from "./wire-reader.ts";

/**
 * A reader for generated decoders, for entries and records that etcd may have written. The
 * library's own reader refuses some unknown groups that Go accepts. The decoded message may refer
 * to the memory of `bytes`.
 */
export function lenientReader(bytes: Uint8Array): BinaryReader {
  const reader = new BinaryReader(bytes);
  const skipPlain = reader.skip.bind(reader);
  reader.skip = (wireType) => {
    if (wireType !== WireType.StartGroup) return skipPlain(wireType);
    const start = reader.pos;
    const group = new WireReader(bytes, start);
    group.skipGroup();
    reader.pos = group.position;
    return bytes.subarray(start, reader.pos);
  };
  return reader;
}
