import { crc32c } from "@kvorum/base/checksum";

/** A record of a log in one fragment, for tests. */
export function fragmentOf(data: Buffer): Buffer {
  const header = Buffer.alloc(7);
  header.writeUInt16LE(data.length, 4);
  header[6] = 1;
  header.writeUInt32LE(mask(crc32c(Buffer.concat([header.subarray(6), data]))), 0);
  return Buffer.concat([header, data]);
}

/** The inverse of `unmask`. */
export function mask(checksum: number): number {
  return (((checksum >>> 15) | (checksum << 17)) + 0xa282ead8) >>> 0;
}
