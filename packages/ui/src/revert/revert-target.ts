import { CallError, Code } from "../api/call-error.js";
import type { PastTime } from "../api/diagnostics.js";
import { parseInteger } from "../parts/number-text.js";

const UNIT_MS: Readonly<Record<string, number>> = { s: 1e3, m: 6e4, h: 3.6e6, d: 8.64e7 };
const DATE_TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:\d\d)?$/i;

/**
 * Reads what to revert to: a revision, a duration such as "1h30m" for that long ago, or a time. A
 * time without a zone is the browser's, as the console prints it.
 * @throws CallError
 */
export function parseTarget(typed: string): { readonly revision: number } | PastTime {
  const text = typed.trim();
  const revision = parseInteger(text);
  if (revision) return { revision };
  if (/^(\d+[smhd])+$/.test(text)) {
    const parts = [...text.matchAll(/(\d+)(.)/g)];
    const agoMs = parts.reduce((sum, [, count, unit]) => sum + Number(count) * UNIT_MS[unit!]!, 0);
    if (agoMs > 0 && Number.isSafeInteger(agoMs)) return { agoMs };
  }
  const [, date, time, zone = ""] = DATE_TIME.exec(text) ?? [];
  const timeMs = Date.parse(`${date}T${time}${zone.toUpperCase()}`);
  // Date.parse takes February 30 for a day in March.
  if (timeMs > 0 && new Date(date!).toISOString().startsWith(date!)) return { timeMs };
  const examples = "write 3,159, or 10m for ten minutes ago, or 2027-01-03 14:05";
  throw new CallError(Code.invalidArgument, `"${text}" is no revision or time: ${examples}`);
}
