import { type Ratio, verdictOf } from "../statistics/paired-ratio.ts";

/** Three significant digits, thousands apart; "-" when there is none. */
export function formatNumber(value: number | undefined): string {
  if (value === undefined || !Number.isFinite(value)) return "-";
  return Number(value.toPrecision(3)).toLocaleString("en-US", { maximumFractionDigits: 3 });
}

/** Every digit, thousands apart. It also takes the options of a saved report. */
export function formatWhole(value: unknown): string {
  return Number(value).toLocaleString("en-US");
}

const UNITS = ["B", "KiB", "MiB", "GiB"] as const;

export function formatBytes(bytes: number): string {
  if (!Number.isFinite(bytes)) return "-";
  const power = bytes < 1024 ? 0 : Math.min(3, Math.floor(Math.log2(bytes) / 10));
  const value = bytes / 1024 ** power;
  return `${value.toFixed(power > 0 && value < 10 ? 1 : 0)} ${UNITS[power]}`;
}

/** A latency with the unit that suits it. */
export function formatLatency(us: number): string {
  if (!Number.isFinite(us)) return "-";
  if (us < 1000) return `${Math.round(us)} us`;
  if (us < 1_000_000) return `${formatNumber(us / 1000)} ms`;
  return `${formatNumber(us / 1_000_000)} s`;
}

/** "1,234 requests/s", or bytes as such. */
export function formatRate(perSecond: number, unit: string): string {
  if (unit === "bytes") return `${formatBytes(perSecond)}/s`;
  return `${formatNumber(perSecond)} ${unit}/s`;
}

export function formatRatio(ratio: number | undefined): string {
  if (ratio === undefined || !Number.isFinite(ratio)) return "-";
  if (ratio < 0.01) return `${Number(ratio.toPrecision(1))}x`;
  return `${ratio.toFixed(ratio < 100 ? 2 : 0)}x`;
}

export const NO_CLEAR_DIFFERENCE = "no clear difference";
export const TOO_FEW_ROUNDS = "too few rounds";
export const TOO_FEW_CALLS = "too few calls";

/** "3.91-5.40". */
function formatBounds({ low, high }: NonNullable<Ratio["interval"]>): string {
  return [low, high].map((bound) => formatRatio(bound).slice(0, -1)).join("-");
}

/** "3.91-5.40", or "no clear difference, 0.95-1.05" if it includes 1; "-" if there is none. */
export function formatInterval(ratio: Ratio | undefined): string {
  if (ratio?.interval === undefined) return "-";
  if (saysNothing(ratio)) return TOO_FEW_ROUNDS;
  const bounds = formatBounds(ratio.interval);
  return isUnclear(ratio) ? `${NO_CLEAR_DIFFERENCE}, ${bounds}` : bounds;
}

/** "4.58x, 3.91-5.40"; "4.58x" after one round; only the interval where the ratio could be noise. */
export function formatFinding(ratio: Ratio): string {
  if (ratio.interval === undefined) return formatRatio(ratio.value);
  if (isUnclear(ratio) || saysNothing(ratio)) return formatInterval(ratio);
  return `${formatRatio(ratio.value)}, ${formatInterval(ratio)}`;
}

export const UNCLEAR_LEGEND = `~ ${NO_CLEAR_DIFFERENCE}`;

/** For narrow columns: "3.91-5.40x", "~0.95-1.05x" if it includes 1, or "4.58x" after one round. */
export function formatBrief(ratio: Ratio | undefined): string {
  if (ratio === undefined) return "";
  if (ratio.interval === undefined) return formatRatio(ratio.value);
  if (saysNothing(ratio)) return TOO_FEW_ROUNDS;
  return `${isUnclear(ratio) ? "~" : ""}${formatBounds(ratio.interval)}x`;
}

/** Whether the rounds are too few to tell anything of this ratio. */
export function saysNothing(ratio: Ratio): boolean {
  return verdictOf(ratio, { isLessBetter: false }) === "undecided";
}

function isUnclear(ratio: Ratio): boolean {
  return verdictOf(ratio, { isLessBetter: false }) === "unclear";
}

/** A share from 0 to 1 as "23 %"; "-" when there is none. */
export function formatPercent(share: number | undefined): string {
  return share === undefined || !Number.isFinite(share) ? "-" : `${(share * 100).toFixed(0)} %`;
}

/** "lmdb" of "kvorum lmdb". */
export function shortName(target: string): string {
  return target.replace(/^kvorum /, "");
}

/** "a, b and c". */
export function formatList(names: readonly string[]): string {
  return names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}

/** Text for HTML and SVG. */
export function escapeHtml(text: string): string {
  return text.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}
