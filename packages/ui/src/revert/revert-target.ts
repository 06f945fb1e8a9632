import { parseTime } from "@kvorum/base/keyspace";
import { CallError, Code } from "../api/call-error.js";
import type { PastTime } from "../api/diagnostics.js";
import { parseInteger } from "../parts/number-text.js";

export type RevertTarget = { readonly revision: number } | PastTime;

/**
 * Reads what to revert to: a revision, an age such as "1h30m", or a time. A time without a zone is
 * the browser's, as the console prints it.
 * @throws CallError
 */
export function parseTarget(typed: string): RevertTarget {
  const text = typed.trim();
  const revision = parseInteger(text);
  if (revision) return { revision };
  const time = parseTime(text, { withoutZone: "local" });
  if (time.kind === "time") return { timeMs: time.timeMs };
  const agoMs = time.kind === "ago" ? Math.ceil(time.agoMs) : 0;
  if (agoMs > 0 && Number.isSafeInteger(agoMs)) return { agoMs };
  const why =
    time.kind === "invalid"
      ? time.why
      : "is no revision or time: write 3,159, or 10m for ten minutes ago, or 2027-01-03 14:05";
  throw new CallError(Code.invalidArgument, `"${text}" ${why}`);
}
