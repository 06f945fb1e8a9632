import { asBuffer, bytesToLatin1, compareBytes } from "@kvorum/base";
import type { Remnant } from "../../port/fast-paths.ts";
import type { Bucket, ScanRange } from "../../port/port.ts";
import { GAP, requireDamage } from "./remnant.ts";

type Scan = (bucket: Bucket, range: ScanRange) => AsyncIterable<Remnant> | Iterable<Remnant>;

/** Keys are told apart by this many bytes. A revision has 17, and a mark if it is a tombstone. */
const REVISION_BYTES = 17;
const NAME_BYTES = 64;

/**
 * Reads a bucket by scans that fail when they meet damage. Keys count as numbers, so that a failed
 * range can be halved until it begins with the damage. The gap ends where a scan succeeds again.
 */
export async function* readAroundGaps(bucket: Bucket, scan: Scan): AsyncIterable<Remnant> {
  const space = new KeySpace(bucket === "key" ? REVISION_BYTES : NAME_BYTES);
  const isReadable = async (at: bigint): Promise<boolean> => {
    try {
      for await (const _ of scan(bucket, space.range(at, at + 1n)));
      return true;
    } catch (error) {
      requireDamage(error);
      return false;
    }
  };
  let last: Uint8Array | undefined;
  const damaged = new Set<string>();
  // A scan that has failed may have read a part of the next one's range.
  const isNew = (remnant: Remnant): boolean => {
    if (remnant.kind === "gap") return true;
    const { kind, key } = remnant;
    if (kind === "damaged") return damaged.size < damaged.add(bytesToLatin1(key)).size;
    if (last !== undefined && compareBytes(key, last) <= 0) return false;
    last = key;
    return true;
  };
  for (let from = 0n, width = space.end; from < space.end;) {
    try {
      for await (const remnant of scan(bucket, space.range(from, from + width))) {
        if (isNew(remnant)) yield remnant;
      }
      from += width;
      width *= 2n;
    } catch (error) {
      requireDamage(error);
      const reached = last === undefined ? 0n : space.numberOf(last);
      if (reached > from) from = reached;
      else if (width > 1n) width /= 2n;
      else {
        yield GAP;
        from = await endOfGap({ start: from, limit: space.end }, isReadable);
      }
    }
  }
}

/** Doubles its step until a place is readable, and then bisects the last step. */
async function endOfGap(
  { start, limit }: { readonly start: bigint; readonly limit: bigint },
  isReadable: (at: bigint) => Promise<boolean>,
): Promise<bigint> {
  let [bad, good] = [start, start + 1n];
  while (good < limit && !(await isReadable(good))) [bad, good] = [good, 2n * good - start];
  if (good > limit) good = limit;
  while (good - bad > 1n) {
    const middle = (bad + good) / 2n;
    if (await isReadable(middle)) good = middle;
    else bad = middle;
  }
  return good;
}

/** Maps keys to big-endian numbers by their first bytes, in the same order. */
class KeySpace {
  /** Above every key. */
  readonly end: bigint;
  readonly #digits: number;

  constructor(bytes: number) {
    this.#digits = 2 * bytes;
    this.end = 1n << BigInt(8 * bytes);
  }

  numberOf(key: Uint8Array): bigint {
    const head = asBuffer(key).toString("hex", 0, this.#digits / 2);
    return BigInt(`0x${head.padEnd(this.#digits, "0")}`);
  }

  range(from: bigint, to: bigint): ScanRange {
    return { start: this.#keyOf(from), end: this.#keyOf(to) };
  }

  /** The least key with this number, which has no zeros at its end. */
  #keyOf(number: bigint): Buffer | undefined {
    if (number === 0n || number >= this.end) return undefined;
    const key = Buffer.from(number.toString(16).padStart(this.#digits, "0"), "hex");
    return key.subarray(0, key.findLastIndex((byte) => byte !== 0) + 1);
  }
}
