import { goQuote } from "@kvorum/base";
import type { UrlResult } from "./listen-url.ts";

/**
 * Splits the list of --join as people type it, or as a template's loop makes it: with commas or
 * spaces, and with a comma or a slash after a URL.
 */
export function splitJoinList(text: string): UrlResult<readonly string[]> {
  const urls = text.match(/[^\s,]+/g) ?? [];
  const message = urls.length === 0 ? "the list names no URL" : urls.map(faultOf).find(Boolean);
  if (message !== undefined) return { kind: "error", message };
  return { kind: "ok", value: urls.map((url) => url.replace(/^(https?:\/\/[^/]+)\/$/i, "$1")) };
}

function faultOf(url: string): string | undefined {
  if (/^[^:/]*=/.test(url)) return "--join takes URLs without names: leave out each NAME=";
  if (/:\/\/|^unixs?:/.test(url)) return undefined;
  return `${goQuote(url)} has no scheme: write http://${url}, or https:// for TLS`;
}
