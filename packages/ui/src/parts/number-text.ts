const integers = new Intl.NumberFormat("en");

/** 1,234,567 */
export function integerText(value: number): string {
  return integers.format(value);
}

/** The `pattern` of an input that takes what `parseInteger` reads. */
export const INTEGER_PATTERN = String.raw`\s*(\d*|\d{1,3}([,.'\s]\d{3})+)\s*`;

/** Reads digits, also in groups of three as `integerText` prints them. Empty text is 0. */
export function parseInteger(text: string): number | undefined {
  if (!new RegExp(`^${INTEGER_PATTERN}$`).test(text)) return undefined;
  const value = Number(text.replaceAll(/\D/g, ""));
  return Number.isSafeInteger(value) ? value : undefined;
}

/** "1 key", "3,159 keys" */
export function countText(count: number, noun: string): string {
  return `${integerText(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** A member's or lease's id in hex, as kvorumctl prints it. @param id decimal digits */
export function idText(id: string): string {
  return BigInt.asUintN(64, BigInt(id)).toString(16);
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
  const name = Math.round(bytes) === 1 ? "byte" : UNITS[unit];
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
  if (perSecond > 0 && perSecond < 0.05) return "<0.1/s";
  const isWhole = perSecond === 0 || perSecond >= 9.95;
  return `${isWhole ? integerText(Math.round(perSecond)) : perSecond.toFixed(1)}/s`;
}
