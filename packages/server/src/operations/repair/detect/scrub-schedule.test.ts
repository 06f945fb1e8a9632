import { expect, test } from "vitest";
import { firstScrubDelayMs, nextScrubDelayMs } from "./scrub-schedule.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const NOW_MS = 1_700_000_000_000;
const members = [0xf00dn, 0x8e9e05c52164694dn, 0xbeefn];
const at = (wallMs: number, id = members[0]!) => ({ intervalMs: DAY_MS, id, members, wallMs });

test("the members' scrubs are evenly spaced", () => {
  const delays = members.map((id) => firstScrubDelayMs(at(NOW_MS, id), NOW_MS));
  const [first = 0, second = 0, third = 0] = delays.sort((a, b) => a - b);
  expect(second - first).toBeCloseTo(8 * HOUR_MS, 0);
  expect(third - second).toBeCloseTo(8 * HOUR_MS, 0);
});

test("a member that restarts every hour scrubs once a day", () => {
  let lastMs = NOW_MS;
  let scrubs = 0;
  for (let wallMs = NOW_MS; wallMs < NOW_MS + 10 * DAY_MS; wallMs += HOUR_MS) {
    const delayMs = firstScrubDelayMs(at(wallMs), lastMs);
    if (delayMs > HOUR_MS) continue;
    lastMs = wallMs + delayMs + 1;
    scrubs++;
  }
  expect(scrubs).toBe(10);
});

test.each([
  ["there was none yet", undefined],
  ["the member was down in its slot", NOW_MS - DAY_MS - 1],
  ["the clock has gone back", NOW_MS + 400 * DAY_MS],
])("a scrub begins within minutes, member by member, if %s", (_, lastMs) => {
  const delays = members.map((id) => firstScrubDelayMs(at(NOW_MS, id), lastMs));
  expect(delays).toEqual([240_000, 360_000, 120_000]);
});

test("whatever the clock says, the next scrub neither follows at once nor stays away", () => {
  const delays = Array.from({ length: 500 }, (_, i) => nextScrubDelayMs(at((i - 250) * 997_003)));
  expect(Math.min(...delays)).toBeGreaterThanOrEqual(0.1 * DAY_MS);
  expect(Math.max(...delays)).toBeLessThanOrEqual(1.1 * DAY_MS);
});
