// Swedish dates are those of ISO 8601.
const dates = new Intl.DateTimeFormat("sv-SE", { dateStyle: "short" });
const times = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const offsets = new Intl.DateTimeFormat("en-US", { timeZoneName: "longOffset" });

/** "2027-01-03 13:10:36", in the browser's time zone. */
export function timeText(timeMs: number): string {
  return `${dates.format(timeMs)} ${times.format(timeMs)}`;
}

/** "Europe/Berlin" */
export const zoneName = dates.resolvedOptions().timeZone;

/** "2027-01-03 13:10:36 GMT+01:00", with the offset that the browser's zone had then. */
export function zonedTimeText(timeMs: number): string {
  const offset = offsets.formatToParts(timeMs).find(({ type }) => type === "timeZoneName");
  return `${timeText(timeMs)} ${offset?.value}`;
}

/** A time in the browser's zone, with UTC as its tooltip. */
export function Time(props: {
  readonly timeMs: number | undefined;
  /** If given, the date is left out when it is this day's. */
  readonly nowMs?: number;
}) {
  const { timeMs, nowMs } = props;
  if (timeMs === undefined) return <span class="time">time unknown</span>;
  const isToday = nowMs !== undefined && dates.format(nowMs) === dates.format(timeMs);
  const utc = new Date(timeMs).toISOString();
  return (
    <time class="time" dateTime={utc} title={utc}>
      {isToday ? times.format(timeMs) : timeText(timeMs)}
    </time>
  );
}
