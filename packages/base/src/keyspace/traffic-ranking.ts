// Which clients, methods and prefixes get a row of their own. The server, `kvorumctl top` and the
// web console rank them by the same weight; each has its own limit of rows.

/** This many bytes weigh as much as one request, so a client with a few huge ranges is listed. */
export const BYTES_PER_REQUEST = 4_096;
/** A prefix has at most this many segments: "/registry/pods/default/". */
export const PREFIX_SEGMENTS_MAX = 3;

/** @param bytes received and sent, in the same window as the requests */
export function trafficWeight(requests: number, bytes: number, watchers: number): number {
  return requests + watchers + bytes / BYTES_PER_REQUEST;
}

/** "/a/" for "/a/b/"; undefined for "/a/" and for a whole key. */
export function parentOfPrefix(prefix: string): string | undefined {
  const slash = prefix.lastIndexOf("/", prefix.length - 2);
  return slash > 0 ? prefix.slice(0, slash + 1) : undefined;
}

/** Each request counts in one row, so a prefix's row leaves out those of the prefixes below it. */
export function isRemainder(prefix: string, listed: readonly string[]): boolean {
  return (
    prefix.endsWith("/") && listed.some((other) => other !== prefix && other.startsWith(prefix))
  );
}
