const OF_HOST =
  /^https?:\/\/(?:[\w.~:-]*@)?(?:\[([^\]%]+)(?:%25[\w.-]+)?\]|[\p{L}\p{N}._~-]*):\d*$/iu;
const OF_SOCKET = /^unixs?:(?:\/\/[\w.~-]*(?::\d*)?(?:\/[^\s%]*)?|(?!\/\/)[^\s%]*)$/i;

/**
 * Whether etcd takes this for a member's peer URL: scheme, host and port, or a Unix socket. Its members
 * end, and at each start again, at one in their log that they can't parse. Source: etcd types.NewURLs.
 */
export function isPeerUrl(text: string): boolean {
  const found = OF_HOST.exec(text.trim());
  if (found === null) return OF_SOCKET.test(text.trim());
  return found[1] === undefined || URL.canParse(`http://[${found[1]}]`);
}
