import { parseDurationWithDays } from "./parse-go.ts";

export type ParsedTime =
  /** `timeMs` counts from the Unix epoch. `isLocal` says that the text named no zone. */
  | { readonly kind: "time"; readonly timeMs: number; readonly isLocal: boolean }
  /** This long before now. The caller decides whose clock says what now is. */
  | { readonly kind: "ago"; readonly agoMs: number }
  /** The text is meant as a time. `why` continues a sentence that begins with the text. */
  | { readonly kind: "invalid"; readonly why: string }
  | { readonly kind: "unrecognized" };

export interface ParseTimeOptions {
  /** Whether a time without a zone is refused, or taken in the zone of this process or browser. */
  readonly withoutZone: "refuse" | "local";
}

const DAY_MS = 86_400_000;
/** Far more than any time needs. It bounds the work of the patterns. */
const TEXT_LENGTH_MAX = 100;
/** In the year 5138. A larger count is one of milliseconds. */
const EPOCH_SECONDS_MAX = 1e11;
const MONTHS = "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC".split(" ");
const ADD_ZONE = "add Z for UTC, or an offset like +01:00";

const CLOCK = String.raw`(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?(?: ?(?<half>[AP]M)\b)?`;
const WEEKDAY = "(?:(?:MON|TUE|WED|THU|FRI|SAT|SUN),? )?";
const MONTH = `(?<month>${MONTHS.join("|")})`;
const LAYOUTS = [
  // ISO 8601 and RFC 3339; Go's and systemd's variants.
  String.raw`${WEEKDAY}(?<year>\d{4})-(?<month>\d\d)-(?<day>\d\d)[T ]${CLOCK}(?<zone>.*)`,
  // date -R, and HTTP.
  String.raw`${WEEKDAY}(?<day>\d\d?) ${MONTH} (?<year>\d{4}) ${CLOCK}(?<zone>.*)`,
  // date.
  String.raw`${WEEKDAY}${MONTH} (?<day>\d\d?) ${CLOCK}(?<zone>.*) (?<year>\d{4})`,
].map((layout) => new RegExp(`^${layout}$`));
/** Go prints the zone's name after the offset. */
const OFFSET = /^(?:UTC|GMT)?([+-])(\d\d?)(?::?([0-5]\d))?(?: [A-Z]{3,5}| \1\d{2,4})?$/;

/**
 * Reads a time as people type or paste it: ISO 8601 with or without seconds, the output of `date`,
 * "@" and seconds since the Unix epoch, or an age such as "10m", "1min" or "2 hours ago". Digits
 * beyond milliseconds are dropped, so the result is never later than the text.
 */
export function parseTime(given: string, options: ParseTimeOptions): ParsedTime {
  if (given.length > TEXT_LENGTH_MAX) return { kind: "unrecognized" };
  const text = given.trim().replace(/\s+/g, " ").replaceAll("\u2212", "-");
  const agoMs = parseAge(text);
  if (agoMs !== undefined) return { kind: "ago", agoMs };
  const parsed = parseEpoch(text) ?? parseCalendarTime(text.toUpperCase(), options);
  // On the wire, 0 stands for no time at all.
  return parsed.kind === "time" && parsed.timeMs <= 0 ? invalid("is too long ago") : parsed;
}

function parseAge(text: string): number | undefined {
  const duration = text
    .replace(/ ago$/i, "")
    // A capital letter alone stays refused: "1M" may mean a month.
    .replace(/(?<=[\d ])(sec(ond)?|min(ute)?|h(ou)?r|day)s?/gi, (unit) => unit[0]!.toLowerCase())
    .replace(/(?<=\d) (?=[a-z])|(?<=[a-z]) (?=\d)/g, "");
  const agoMs = parseDurationWithDays(duration);
  return agoMs !== undefined && agoMs >= 0 ? agoMs : undefined;
}

function parseEpoch(text: string): ParsedTime | undefined {
  const [, seconds, fraction] = /^@(\d+)(?:[.,](\d+))?$/.exec(text) ?? [];
  if (seconds === undefined) return undefined;
  if (Number(seconds) >= EPOCH_SECONDS_MAX) {
    return invalid("is too large: after @, write seconds since 1970, not milliseconds");
  }
  return { kind: "time", timeMs: Number(seconds) * 1000 + millisOf(fraction), isLocal: false };
}

function parseCalendarTime(text: string, { withoutZone }: ParseTimeOptions): ParsedTime {
  const fields = LAYOUTS.map((layout) => layout.exec(text)?.groups).find(Boolean);
  if (fields === undefined) return { kind: "unrecognized" };
  const wallMs = wallClockMs(fields);
  if (wallMs === undefined) return invalid("names a day or a time of day that does not exist");
  const zone = fields.zone!.trim();
  if (zone === "") {
    return withoutZone === "local" ? localTime(wallMs) : invalid(`has no time zone: ${ADD_ZONE}`);
  }
  if (/^(Z|UTC|GMT)$/.test(zone)) return { kind: "time", timeMs: wallMs, isLocal: false };
  const [, sign, hours, minutes = 0] = OFFSET.exec(zone) ?? [];
  if (sign === undefined || Number(hours) > 23) {
    // Names such as CST and IST stand for several zones.
    return invalid("has an unknown time zone: write Z for UTC, or an offset like +01:00");
  }
  const offsetMs = (Number(hours) * 60 + Number(minutes)) * (sign === "-" ? -60_000 : 60_000);
  return { kind: "time", timeMs: wallMs - offsetMs, isLocal: false };
}

/** The fields as if they were in UTC; undefined if the calendar or the clock has no such value. */
function wallClockMs(fields: Partial<Record<string, string>>): number | undefined {
  const { year, month = "", day, hour, minute, second = "00", fraction, half } = fields;
  if (half !== undefined && Number(hour) > 12) return undefined;
  const hours = half === undefined ? hour : (Number(hour) % 12) + (half === "PM" ? 12 : 0);
  const two = (field: string | number | undefined) => String(field).padStart(2, "0");
  const date = `${year}-${two(MONTHS.indexOf(month) + 1 || month)}-${two(day)}`;
  const iso = `${date}T${two(hours)}:${minute}:${second}.000Z`;
  const wallMs = Date.parse(iso);
  // Date.parse takes February 30 for a day in March.
  if (Number.isNaN(wallMs) || new Date(wallMs).toISOString() !== iso) return undefined;
  return wallMs + millisOf(fraction);
}

/** Daylight saving time skips one hour a year and repeats another. Neither is guessed. */
function localTime(wallMs: number): ParsedTime {
  const behindUtcMs = (timeMs: number) => Math.round(new Date(timeMs).getTimezoneOffset() * 60_000);
  const offsets = new Set([behindUtcMs(wallMs - DAY_MS), behindUtcMs(wallMs + DAY_MS)]);
  const [offsetMs, other] = [...offsets].filter((each) => behindUtcMs(wallMs + each) === each);
  if (offsetMs === undefined) return invalid(`was skipped when the clocks changed: ${ADD_ZONE}`);
  if (other !== undefined) return invalid(`came twice when the clocks changed: ${ADD_ZONE}`);
  return { kind: "time", timeMs: wallMs + offsetMs, isLocal: true };
}

function millisOf(fraction = ""): number {
  return Number(fraction.padEnd(3, "0").slice(0, 3));
}

function invalid(why: string): ParsedTime {
  return { kind: "invalid", why };
}
