import { basename } from "node:path";

export type Address = { readonly host: string; readonly port: number } | { readonly path: string };

/** A parsed endpoint, in etcd's syntax. */
export interface Endpoint {
  /** As given: the name under which `Client` knows it. */
  readonly text: string;
  /** "host:port" or "unix:path". */
  readonly target: string;
  /** The target as Node's sockets take it. Its host may be a name. */
  readonly address: Address;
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
    return { text, target: `unix:${path}`, address: { path }, tls, serverName };
  }
  const url = /^(https?):\/\/(?:[^/?#]*@)?([^/?#]*)/i.exec(text);
  if (url) {
    const tls = url[1]!.toLowerCase() === "https" ? "require" : "never";
    return { text, ...overTcp(url[2]!), tls, serverName: undefined };
  }
  return { text, ...overTcp(text), tls: "if-configured", serverName: undefined };
}

function overTcp(given: string): Pick<Endpoint, "target" | "address"> {
  // In Go, ":2379" means a port on this machine.
  const target = /^:\d+$/.test(given) ? `localhost${given}` : given;
  const parts = /^(\[.*\]|[^:]*):(\d+)$/.exec(target);
  // A URL has an IPv6 address in brackets, and its zone after "%25".
  const host = (parts?.[1] ?? target).replace(/^\[(.*)\]$/, "$1").replace("%25", "%");
  return { target, address: { host, port: Number(parts?.[2] ?? DEFAULT_PORT) } };
}

/** gRPC's, with or without TLS. */
const DEFAULT_PORT = 443;
