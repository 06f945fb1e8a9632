import { networkInterfaces } from "node:os";
import { readProc } from "@kvorum/base/node";

/**
 * The address at which a listener on 0.0.0.0 is reached: that of the interface with the default
 * route, which etcd finds through netlink. Linux only; undefined elsewhere and without such a
 * route. It is an input of `parseConfig`, which itself reads nothing.
 */
export function detectDefaultHost(): string | undefined {
  const name = defaultInterface(readProc("/proc/net/route"));
  return name === undefined ? undefined : addressOfInterface(name);
}

/**
 * The interface's first IPv4 address, if the process may ask: a hardened service has no netlink.
 */
export function addressOfInterface(name: string): string | undefined {
  try {
    return networkInterfaces()[name]?.find((address) => address.family === "IPv4")?.address;
  } catch {
    return undefined;
  }
}

/**
 * The interface of the default route with the lowest metric in the text of /proc/net/route, whose
 * columns are: Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT.
 */
export function defaultInterface(table: string): string | undefined {
  let best: { readonly name: string; readonly metric: number } | undefined;
  for (const line of table.split("\n").slice(1)) {
    const [name, destination, , , , , metric, mask] = line.split("\t").map((part) => part.trim());
    if (!name || destination !== "00000000" || mask !== "00000000") continue;
    if (best === undefined || Number(metric) < best.metric) best = { name, metric: Number(metric) };
  }
  return best?.name;
}
