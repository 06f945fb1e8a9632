import { isIP } from "node:net";
import { basename } from "node:path";

/** A parsed endpoint, in etcd's syntax. */
export interface Endpoint {
  /** As given: the name under which `Client` knows it. */
  readonly text: string;
  /** The address for gRPC: "host:port" or "unix:path". */
  readonly target: string;
  /** "require" for https and unixs, "never" for http, else whether TLS is configured. */
  readonly tls: "require" | "never" | "if-configured";
  /** For a unix socket: the name that its certificate must carry. */
  readonly serverName: string | undefined;
}

/**
 * Reads `host:port`, `http(s)://host:port`, `unix(s)://path`, or the absolute path of a socket.
 * The counterpart of clientv3's internal/endpoint.
 */
export function parseEndpoint(text: string): Endpoint {
  const unix = /^(unixs?):(?:\/\/)?(.*)$/.exec(text.startsWith("/") ? `unix://${text}` : text);
  if (unix) {
    const path = unix[2]!;
    const tls = unix[1] === "unixs" ? "require" : "if-configured";
    // etcd's sockets are called "host:port".
    const serverName = basename(path).replace(/:\d+$/, "");
    return { text, target: `unix:${path}`, tls, serverName };
  }
  const url = /^(https?):\/\/(?:[^/?#]*@)?([^/?#]*)/i.exec(text);
  if (url) {
    const tls = url[1]!.toLowerCase() === "https" ? "require" : "never";
    return { text, target: withHost(url[2]!), tls, serverName: undefined };
  }
  return { text, target: withHost(text), tls: "if-configured", serverName: undefined };
}

/** Whether its host is a DNS name, which may later resolve to other addresses. */
export function mayMove({ target }: Endpoint): boolean {
  const host = target.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  return !target.startsWith("unix:") && isIP(host) === 0 && host !== "localhost";
}

/** In Go, ":2379" means a port on this machine. */
function withHost(address: string): string {
  return /^:\d+$/.test(address) ? `localhost${address}` : address;
}
