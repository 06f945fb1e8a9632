import { goQuote, parseDurationWithDays } from "@kvorum/base";
import { badArguments } from "./ctl-error.js";

const RFC_3339 = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(\.\d+)?(Z|[+-]\d\d:\d\d)?$/;

/**
 * A time in RFC 3339, or a duration such as "10m" for that long ago.
 * @returns milliseconds since the Unix epoch
 * @throws CtlError "badArguments"
 */
export function parseTime(flagName: string, text: string, nowMs: number): number {
  const refuse = (why: string) => badArguments(`--${flagName} ${goQuote(text)} ${why}`);
  const agoMs = parseDurationWithDays(text);
  if (agoMs !== undefined && agoMs >= 0) return Math.max(0, Math.floor(nowMs - agoMs));
  const [, date, time, fraction = "", zone] = RFC_3339.exec(text.trim().toUpperCase()) ?? [];
  if (date === undefined) {
    throw refuse("is no time: write 2027-01-03T14:05:00Z, or 10m for ten minutes ago");
  }
  if (zone === undefined) throw refuse("has no time zone: add Z for UTC, or an offset like +01:00");
  const timeMs = Date.parse(`${date}T${time}${fraction}${zone}`);
  // Date.parse takes February 30 for a day in March.
  if (Number.isNaN(timeMs) || !new Date(`${date}T${time}Z`).toISOString().startsWith(date)) {
    throw refuse("names a day or a time of day that does not exist");
  }
  return timeMs;
}
