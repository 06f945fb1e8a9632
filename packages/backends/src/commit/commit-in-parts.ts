import type { CommitInParts } from "../fast-paths.js";
import { checkOps } from "./check-ops.js";
import { type OpTotals, type PackedOps, packedLength, packOpsAt, totalsOf } from "./packed-ops.js";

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
  return {
    add(ops) {
      checkOps(ops);
      const start = packedLength(totals);
      totals = sumOf(totals, totalsOf(ops));
      const end = packedLength(totals);
      if (end > memory.length) {
        const grown = Buffer.allocUnsafeSlow(Math.max(end, Math.min(2 * end, RESERVED_BYTES_MAX)));
        memory.copy(grown, 0, 0, start);
        memory = grown;
      }
      packOpsAt(ops, memory, start);
    },
    commit: () => commit({ ...totals, memory, length: packedLength(totals) }),
  };
}

/** The longest Buffer of Node 20. */
const RESERVED_BYTES_MAX = 2 ** 32;

function sumOf(left: OpTotals, right: OpTotals): OpTotals {
  return {
    count: left.count + right.count,
    deletions: left.deletions + right.deletions,
    bytes: left.bytes + right.bytes,
  };
}
