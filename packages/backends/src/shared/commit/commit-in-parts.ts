import type { CommitInParts } from "../../port/fast-paths.ts";
import { checkKeyLength, checkOps } from "./check-ops.ts";
import {
  type OpTotals,
  type PackedOps,
  packedLength,
  packOpsAt,
  packRecordsAt,
  totalsOf,
} from "./packed-ops.ts";

/**
 * `FastBackend.commitInParts` of an engine that commits packed operations.
 * @param reservedBytes may be an overestimate: the OS backs only the pages that are written
 */
export function commitInParts(
  reservedBytes: number,
  commit: (ops: PackedOps) => Promise<void>,
): CommitInParts {
  let memory = Buffer.allocUnsafeSlow(Math.min(reservedBytes, RESERVED_BYTES_MAX));
  let totals: OpTotals = { count: 0, deletions: 0, bytes: 0 };
  /** Makes room for more operations, and returns where they start. */
  const reserve = (more: OpTotals): number => {
    const start = packedLength(totals);
    totals = sumOf(totals, more);
    const end = packedLength(totals);
    if (end > memory.length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(end, Math.min(2 * end, RESERVED_BYTES_MAX)));
      memory.copy(grown, 0, 0, start);
      memory = grown;
    }
    return start;
  };
  return {
    add(ops) {
      checkOps(ops);
      const start = reserve(totalsOf(ops));
      packOpsAt(ops, memory, start);
    },
    addRecords(bucket, records) {
      const { count, bounds } = records;
      let bytes = 0;
      for (let at = 0; at < 3 * count; at += 3) {
        checkKeyLength(bounds[at + 1]! - bounds[at]!);
        bytes += bounds[at + 2]! - bounds[at]!;
      }
      const start = reserve({ count, deletions: 0, bytes });
      packRecordsAt(bucket, records, memory, start);
    },
    commit: () => commit({ ...totals, memory, length: packedLength(totals) }),
  };
}

/** Bounds the memory that is reserved before it is needed. */
const RESERVED_BYTES_MAX = 2 ** 32;

function sumOf(left: OpTotals, right: OpTotals): OpTotals {
  return {
    count: left.count + right.count,
    deletions: left.deletions + right.deletions,
    bytes: left.bytes + right.bytes,
  };
}
