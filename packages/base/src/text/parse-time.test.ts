import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { parseTime } from "./parse-time.ts";

const NOON = Date.UTC(2027, 0, 3, 12);
const parse = (text: string) => parseTime(text, { withoutZone: "refuse" });

test.each([
  ["2027-01-03T12:00:00Z", NOON],
  ["2027-01-03t12:00:00.25z", NOON + 250],
  ["2027-01-03T12:00Z", NOON],
  ["2027-01-03 13:00:00+01:00", NOON],
  ["2027-01-03T13:00:00+0100", NOON],
  ["2027-01-03 13:00+01", NOON],
  ["2027-01-03 8:30 -0330", NOON],
  ["2027-01-03 07:00\u00a0\u221205:00", NOON],
  ["2027-01-03 13:00 UTC+1", NOON],
  [" 2027-01-03 12:00:00 UTC\r\n", NOON],
  ["Sun 2027-01-03 12:00:00 UTC", NOON],
  ["2027-01-03T13:00:00,999999999+01:00", NOON + 999],
  ["2027-01-03 13:00:00.5 +0100 CET", NOON + 500],
  ["2027-01-03 09:00:00 -0300 -03", NOON],
  ["Sun Jan  3 12:00:00 UTC 2027", NOON],
  ["Sun Jan  3 12:00:00 AM UTC 2027", NOON - 12 * 3_600_000],
  ["Sun 03 Jan 2027 01:00:00 PM UTC", NOON + 3_600_000],
  ["Sun, 03 Jan 2027 13:00:00 +0100", NOON],
  ["Sun, 03 Jan 2027 12:00:00 GMT", NOON],
  [`@${NOON / 1000}`, NOON],
  [`@${NOON / 1000}.123999`, NOON + 123],
])("reads the time %j", (text, timeMs) => {
  expect(parse(text)).toEqual({ kind: "time", timeMs, isLocal: false });
});

test.each([
  ["0", 0],
  ["1m30s", 90_000],
  ["1.5h", 5_400_000],
  ["500ms", 500],
  ["2d1h", 49 * 3_600_000],
  ["1min", 60_000],
  ["1min 30sec", 90_000],
  ["1 day 2 hrs", 26 * 3_600_000],
  ["10 Minutes ago", 600_000],
])("reads the age %j", (text, agoMs) => {
  expect(parse(text)).toEqual({ kind: "ago", agoMs });
});

test.each([
  ["2027-01-03T12:00:00", "has no time zone"],
  ["2027-01-03 12:00", "has no time zone"],
  ["2027-01-03 12:00 CST", "unknown time zone"],
  ["2027-01-03 12:00+24:00", "unknown time zone"],
  ["2027-01-03 12:00+01:60", "unknown time zone"],
  ["2027-02-30T12:00:00Z", "does not exist"],
  ["2027-01-03T24:00:00Z", "does not exist"],
  ["2027-01-03 13:00 PM UTC", "does not exist"],
  [`@${NOON}`, "not milliseconds"],
  ["@0", "too long ago"],
])("refuses %j", (text, why) => {
  expect(parse(text)).toEqual({ kind: "invalid", why: expect.stringContaining(why) });
});

test.each(["", "yesterday", "-10m", "10", "1M", "1month", "1 0m", "2027-01-03", "@"])(
  "doesn't recognize %j",
  (text) => expect(parse(text)).toEqual({ kind: "unrecognized" }),
);

test("a local time follows the zone, and isn't guessed where the clocks change", () => {
  const texts = ["2027-01-03 13:00", "2027-07-03 14:00", "2027-03-28 02:30", "2027-10-31 02:30"];
  // A process of its own, since a worker thread can't change its zone.
  const script = `import { parseTime } from "@kvorum/base";
    const parse = (text) => parseTime(text, { withoutZone: "local" });
    console.log(JSON.stringify(${JSON.stringify(texts)}.map(parse)));`;
  const output = execFileSync(process.execPath, ["--input-type=module", "-e", script], {
    cwd: import.meta.dirname,
    env: { TZ: "Europe/Berlin" },
    encoding: "utf8",
  });
  expect(JSON.parse(output)).toEqual([
    { kind: "time", timeMs: NOON, isLocal: true },
    { kind: "time", timeMs: Date.UTC(2027, 6, 3, 12), isLocal: true },
    { kind: "invalid", why: expect.stringContaining("was skipped") },
    { kind: "invalid", why: expect.stringContaining("came twice") },
  ]);
});
