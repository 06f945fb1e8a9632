const integers = new Intl.NumberFormat("en");

/** 1,234,567 */
export function integerText(value: number): string {
  return integers.format(value);
}

const UNITS = ["bytes", "kB", "MB", "GB", "TB"];

/** Three significant digits: "1.23 MB". A kilobyte has 1,000 bytes. */
export function bytesText(bytes: number): string {
  let value = bytes;
  let unit = 0;
  while (value >= 999.5 && unit < UNITS.length - 1) {
    value /= 1_000;
    unit++;
  }
  const digits = unit === 0 || value >= 99.95 ? 0 : value >= 9.995 ? 1 : 2;
  const name = bytes === 1 ? "byte" : UNITS[unit];
  return `${value.toFixed(digits)} ${name}`;
}

/** The two most significant units: "2 d 3 h", "4 min 12 s", "9 s". */
export function secondsText(seconds: number): string {
  const left = Math.max(0, Math.round(seconds));
  const parts: readonly (readonly [number, string])[] = [
    [Math.floor(left / 86_400), "d"],
    [Math.floor(left / 3_600) % 24, "h"],
    [Math.floor(left / 60) % 60, "min"],
    [left % 60, "s"],
  ];
  const first = parts.findIndex(([value]) => value > 0);
  if (first < 0) return "0 s";
  return parts
    .slice(first, first + 2)
    .filter(([value]) => value > 0)
    .map(([value, unit]) => `${value} ${unit}`)
    .join(" ");
}

/** "0.35 ms", "12 ms", "1.2 s" */
export function durationText(ms: number): string {
  if (ms >= 1_000) return `${(ms / 1_000).toFixed(1)} s`;
  return `${ms === 0 || ms >= 9.95 ? ms.toFixed(0) : ms >= 0.995 ? ms.toFixed(1) : ms.toFixed(2)} ms`;
}

/** "12/s", "0.4/s", "3,200/s" */
export function rateText(perSecond: number): string {
  const isWhole = perSecond === 0 || perSecond >= 9.95;
  return `${isWhole ? integerText(Math.round(perSecond)) : perSecond.toFixed(1)}/s`;
}
