import { apiError } from "@kvorum/api";
import { bytesToLatin1, latin1ToBytes, prefixEnd } from "@kvorum/base";
import type { KeyRange } from "@kvorum/mvcc";
import { refuse } from "../../state-machine/auth/auth-applier.ts";
import type { AuthInfo } from "../../state-machine/auth/auth-info.ts";
import type { AuthStore } from "../../state-machine/auth/auth-store.ts";

/**
 * The keys under a prefix that `who` may read, in order. `partial` depends only on permissions, so
 * it doesn't tell whether other keys exist.
 * @param prefix a latin1 string
 * @throws ApiError if `who` may read none of them
 */
export function readableRanges(
  auth: AuthStore,
  who: AuthInfo,
  prefix: string,
): { readonly ranges: readonly KeyRange[]; readonly partial: boolean } {
  // No key is empty, and a permission for all keys begins at "\0".
  const start = prefix || "\0";
  const rangeEnd = prefixEnd(latin1ToBytes(prefix));
  const end = bytesToLatin1(rangeEnd) === "\0" ? undefined : bytesToLatin1(rangeEnd);
  const refusal = auth.accessRefusal(who, "read", { key: latin1ToBytes(start), rangeEnd });
  if (refusal !== "permissionDenied") {
    refuse(refusal);
    return { ranges: [{ start, end }], partial: false };
  }
  const ranges = auth
    .grantedIntervals(who, "read")
    .map((granted) => {
      const from = bytesToLatin1(granted.start);
      const to = granted.end && bytesToLatin1(granted.end);
      const isShorter = to !== undefined && (end === undefined || to < end);
      // biome-ignore lint/complexity/useMathMinMax: these are strings
      return { start: from > start ? from : start, end: isShorter ? to : end };
    })
    .filter((range) => range.end === undefined || range.start < range.end);
  if (ranges.length === 0) throw apiError("permissionDenied");
  return { ranges, partial: true };
}
