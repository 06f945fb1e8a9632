const OF_HOST =
  /^https?:\/\/(?:[\w.~:-]*@)?(?:\[([\da-f:.]+)(?:%25[\w.-]+)?\]|[\p{L}\p{N}._~-]*):\d*$/iu;
const OF_SOCKET =
  /^unixs?:(?:\/\/[\w.~-]*(?::\d*)?(?=\/|$)|(?!\/\/))(?:[^\p{Cc}%]|%[\da-f]{2})*$/iu;

/**
 * Whether etcd accepts this as a member's peer URL: scheme, host and port, or a Unix socket. An
 * etcd member crashes on a URL in its log that it can't parse, and again at every restart. Rare
 * forms that etcd accepts, such as a URL with a query, are refused too. Source: etcd types.NewURLs.
 */
export function isPeerUrl(text: string): boolean {
  // `trim` would take a byte order mark away, and Go does not.
  if (text.includes("\uFEFF")) return false;
  const url = text.trim();
  const found = OF_HOST.exec(url);
  if (found === null) return OF_SOCKET.test(url);
  return found[1] === undefined || URL.canParse(`http://[${found[1]}]`);
}

/** Whether traffic to this host stays on the machine, so that it needs no encryption. */
export function isLoopbackHost(host: string): boolean {
  return /^(localhost|(::ffff:)?127(\.\d+){3}|[0:]+:0*1)$/i.test(host);
}
