import { isIP } from "node:net";
import type { HttpRequest } from "./handler.ts";

/**
 * Whether a browser sent this for another site's web page. Browsers send the page's origin with
 * everything but plain reads, and no script can remove or change it. Other programs send no origin.
 */
export function isOfOtherSite({ headers }: HttpRequest): boolean {
  // Behind a proxy that changed `Host`, the browser's own word still stands.
  const site = headers["sec-fetch-site"];
  if (site === "same-origin" || site === "none") return false;
  const { origin } = headers;
  if (origin === undefined) return false;
  return origin.replace(/^https?:\/\//, "") !== headers.host;
}

/**
 * Whether the sender says that it is a browser, as a few other programs do too. A page can set
 * User-Agent, so false proves nothing of a read: see `mayBeReadOfPage`.
 */
export function isOfBrowser({ headers }: HttpRequest): boolean {
  // Not its other Sec-Fetch headers: scripts in Node send some of those.
  if (headers.origin !== undefined || headers["sec-fetch-site"] !== undefined) return true;
  const agent = String(headers["user-agent"] ?? "");
  // Uptime monitors call themselves "Mozilla/5.0 (compatible; …)".
  return agent.startsWith("Mozilla/") && !/PowerShell\/|\(compatible;/.test(agent);
}

/**
 * Whether this may be a page's read of its own origin without TLS, which has neither Origin nor
 * Sec-Fetch-Site. Only headers that the Fetch standard forbids a page to set can rule that out.
 * Browsers accept "deflate", except in a request for a range. Go's programs and curl don't, but
 * Python's requests does, and can't be told from a page.
 */
export function mayBeReadOfPage({ method, headers }: HttpRequest): boolean {
  if (method !== "GET" && method !== "HEAD") return false;
  // A browser sends this only with Sec-Fetch-Site. Node's fetch sends it alone.
  if (headers["sec-fetch-mode"] !== undefined) return false;
  return headers.range !== undefined || String(headers["accept-encoding"]).includes("deflate");
}

/** Without the port; IPv6 addresses lose their brackets, as Go's SplitHostPort does it. */
export function hostName(hostHeader: string): string {
  const bracketed = /^\[([^\]]*)\]:\d*$/.exec(hostHeader);
  if (bracketed) return bracketed[1]!;
  return /^[^:]*:\d*$/.test(hostHeader) ? hostHeader.slice(0, hostHeader.indexOf(":")) : hostHeader;
}

/**
 * Whether a host can only mean this machine or one of its addresses. A site's owner could point any
 * other name here (DNS rebinding), so that the site's web page counts as one of this server's.
 * @param hostHeader with or without a port
 */
export function namesThisMachine(hostHeader: string): boolean {
  const host = hostName(hostHeader);
  return (
    isIP(host.replace(/^\[(.*)\]$/, "$1")) !== 0 ||
    host === "localhost" ||
    host.endsWith(".localhost")
  );
}
