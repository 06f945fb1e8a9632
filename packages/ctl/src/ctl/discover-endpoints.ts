import { promises as dns } from "node:dns";
import { goQuote, messageOf } from "@kvorum/base";
import { CtlError } from "../cli/ctl-error.ts";
import type { FlagValues } from "../cli/flags.ts";
import type { Io } from "../cli/io.ts";
import type { globals } from "./globals.ts";

/**
 * The endpoints that the SRV records of --discovery-srv name: those with TLS first, each group by
 * priority. Source: GetClient in etcd's client/pkg/srv.
 * @throws CtlError if there are none, where etcdctl may go on with its default endpoint
 */
export async function discoverEndpoints(
  io: Io,
  flags: FlagValues<typeof globals>,
): Promise<readonly string[]> {
  const { "discovery-srv": domain, "discovery-srv-name": serviceName } = flags;
  const suffix = serviceName === "" ? "" : `-${serviceName}`;
  const [secure, plain] = await Promise.all([
    lookUp(`_etcd-client-ssl${suffix}._tcp.${domain}`),
    lookUp(`_etcd-client${suffix}._tcp.${domain}`),
  ]);
  if (secure.addresses.length + plain.addresses.length === 0) {
    throw new CtlError("error", `dns lookup errors: ${secure.problem} and ${plain.problem}`);
  }
  const endpoints = secure.addresses.map((address) => `https://${address}`);
  const { cacert, cert, "insecure-transport": allowsPlain } = flags;
  const takesPlain = flags["insecure-discovery"] && allowsPlain && cacert === "" && cert === "";
  for (const endpoint of plain.addresses.map((address) => `http://${address}`)) {
    if (takesPlain) endpoints.push(endpoint);
    else io.stderr.write(`ignoring discovered insecure endpoint ${goQuote(endpoint)}\n`);
  }
  if (endpoints.length > 0) return endpoints;
  throw new CtlError("error", `no secure endpoint was discovered: ${secure.problem}`);
}

interface Lookup {
  readonly addresses: readonly string[];
  /** What to report if there are no addresses. */
  readonly problem: string;
}

async function lookUp(name: string): Promise<Lookup> {
  const absent = `lookup ${name}: no such host`;
  try {
    // An empty target is DNS's ".", which says that the service is not offered.
    const records = (await dns.resolveSrv(name)).filter((record) => record.name !== "");
    records.sort((left, right) => left.priority - right.priority);
    return { addresses: records.map((record) => `${record.name}:${record.port}`), problem: absent };
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const isAbsent = code === dns.NOTFOUND || code === dns.NODATA;
    return { addresses: [], problem: isAbsent ? absent : `lookup ${name}: ${messageOf(error)}` };
  }
}
