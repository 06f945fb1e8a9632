import {
  type AddressInfo,
  createServer,
  isIP,
  isIPv4,
  type ListenOptions,
  type Server,
  type Socket,
} from "node:net";
import { serverLimits } from "../../shared/limits.ts";
import { systemResolver } from "../../shared/tls/san-check.ts";
import { checkSocketPath, removeStaleSocket } from "./unix-socket.ts";

/** Where to listen: a host and port, or the path of a Unix socket. */
export type ListenAddress =
  | {
      /** An IP address, or a name, which stands for each of its addresses. */
      readonly host: string;
      /** 0 for one of the system's choice. */
      readonly port: number;
      /** Hosts of other listeners on this port. Addresses that they cover are left to them. */
      readonly except?: readonly string[];
    }
  | { readonly path: string };

export interface BindOptions {
  readonly address: ListenAddress;
  readonly onConnection: (socket: Socket) => void;
  /** Called when one of the name's additional addresses can't be bound. */
  readonly onUnserved: (host: string, error: unknown) => void;
  /** The addresses of a name; undefined: as the machine's name service has them. */
  readonly addressesOf?: (name: string) => Promise<readonly string[]>;
}

/** The system has no such address (no IPv6, say), so no client can be missing it. */
const ABSENT: readonly unknown[] = ["EADDRNOTAVAIL", "EAFNOSUPPORT"];

/**
 * Listens on all addresses that `address` resolves to. A name's first address, IPv4 before IPv6,
 * must be free; it is the only one that etcd listens on. The others are bound where possible.
 * @returns a server for each address, starting with the first
 * @throws Node's error, for example EADDRINUSE; nothing is bound then
 */
export async function bindAddress(options: BindOptions): Promise<Server[]> {
  const { address, onConnection, onUnserved } = options;
  if ("path" in address) return [await bindPath(address.path, onConnection)];
  const [host, ...others] = await hostsOf(address, options.addressesOf);
  const first = await listenAt({ host, port: address.port }, onConnection);
  const servers = [first];
  const { port } = first.address() as AddressInfo;
  for (const other of others) {
    try {
      servers.push(await listenAt({ host: other, port, ipv6Only: true }, onConnection));
    } catch (error) {
      if (!ABSENT.includes((error as NodeJS.ErrnoException).code)) onUnserved(other, error);
    }
  }
  return servers;
}

/** The addresses that a host stands for, the one that must be free first. @throws the resolver's errors */
export async function hostsOf(
  { host, except = [] }: { readonly host: string; readonly except?: readonly string[] },
  addressesOf = systemResolver.addressesOf,
): Promise<[string, ...string[]]> {
  // For Go it means all addresses, those of IPv6 too.
  if (host === "0.0.0.0" && except.every((other) => isIPv4(other))) return [host, "::"];
  if (isIP(host) !== 0) return [host];
  const hosts = [...new Set(await addressesOf(host))].sort((a, b) => isIP(a) - isIP(b));
  const own = hosts.filter((one) => !except.some((other) => includesAddress(other, one)));
  // If other listeners cover every address, return them all, so that binding reports the conflict.
  return (own.length === 0 ? hosts : own) as [string, ...string[]];
}

function includesAddress(host: string, address: string): boolean {
  return host === address || host === "::" || (host === "0.0.0.0" && isIPv4(address));
}

async function bindPath(path: string, onConnection: (socket: Socket) => void): Promise<Server> {
  checkSocketPath(path);
  try {
    return await listenAt({ path }, onConnection);
  } catch (error) {
    const isTaken = (error as NodeJS.ErrnoException).code === "EADDRINUSE";
    if (!isTaken || !(await removeStaleSocket(path))) throw error;
    return await listenAt({ path }, onConnection);
  }
}

function listenAt(address: ListenOptions, onConnection: (socket: Socket) => void): Promise<Server> {
  const { connectionBacklogMax: backlog, keepAliveProbeDelayMs } = serverLimits;
  const server = createServer(
    { noDelay: true, keepAlive: true, keepAliveInitialDelay: keepAliveProbeDelayMs },
    onConnection,
  );
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    // Otherwise node:cluster workers would share the port, and clients would reach varying stores.
    server.listen({ ...address, backlog, exclusive: true }, () => {
      server.off("error", reject);
      // A failed accept (out of file descriptors, say) affects only that client. Without a
      // listener, the error would end the process.
      server.on("error", () => {});
      resolve(server);
    });
  });
}
