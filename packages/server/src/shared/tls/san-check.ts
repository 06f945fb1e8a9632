import { X509Certificate } from "node:crypto";
import type { LookupAddress } from "node:dns";
import { lookupService, reverse } from "node:dns/promises";
import { promisify } from "node:util";
import { matchesHost, parseAltNames, sharedLookup } from "@kvorum/base/node";

/** The name service as the check needs it. */
export interface HostResolver {
  /** Names of an address. */
  namesOf(address: string): Promise<readonly string[]>;
  /** The first name on the address's line in the hosts file, which `namesOf` omits. May be slow. */
  firstNameOf?(address: string): Promise<string>;
  /** Addresses of a name. */
  addressesOf(name: string): Promise<readonly string[]>;
}

/** The machine's name service. */
export const systemResolver: HostResolver = {
  namesOf: (address) => reverse(address),
  firstNameOf: shared(async (address) => (await lookupService(address, 0)).hostname),
  addressesOf: shared(async (name) => {
    const found = (await promisify(sharedLookup)(name, { all: true })) as LookupAddress[];
    return found.map(({ address }) => address);
  }),
};

/**
 * Makes concurrent identical lookups share one result. Node resolves two names at a time. With a
 * slow lookup per connection, callers would give up and redial, and the member's own dials would
 * queue behind all those lookups.
 */
function shared<Result>(ask: (of: string) => Promise<Result>): (of: string) => Promise<Result> {
  const pending = new Map<string, Promise<Result>>();
  return (of) => pending.getOrInsertComputed(of, () => ask(of).finally(() => pending.delete(of)));
}

/**
 * Whether a peer calls from a host that its certificate names: an IP address of the certificate, or
 * one of its DNS names that resolves to the caller's address or back from it. A certificate without
 * such names passes. Source: etcd's checkCertSAN.
 * @param raw the certificate in DER
 * @param remoteAddress the caller's address
 * @returns why the caller may not stay, with etcd's text
 */
export async function findSanMismatch(
  raw: Buffer,
  remoteAddress: string,
  resolver: HostResolver = systemResolver,
): Promise<string | undefined> {
  const altNames = parseAltNames(new X509Certificate(raw).subjectAltName);
  const address = remoteAddress.replace(/^::ffff:(?=\d+\.)/, "").replace(/%.*$/, "");
  const { ips, dnsNames } = altNames;
  if (ips.length === 0 && dnsNames.length === 0) return undefined;
  if (ips.length > 0) {
    if (matchesHost(altNames, address)) return undefined;
    if (dnsNames.length === 0) {
      return `x509: certificate is valid for ${ips.join(", ")}, not ${address}`;
    }
  }
  const found = await isAmong(dnsNames, address, resolver);
  if (found === true) return undefined;
  const names = dnsNames.map((name) => JSON.stringify(name)).join(" ");
  const detail = found === undefined ? "" : ` (${found})`;
  return `tls: ${JSON.stringify(address)} does not match any of DNSNames [${names}]${detail}`;
}

/** True on a match; otherwise the resolver's last error, or undefined if there was none. */
async function isAmong(
  dnsNames: readonly string[],
  address: string,
  resolver: HostResolver,
): Promise<true | string | undefined> {
  const wildcards = dnsNames.filter((name) => name.startsWith("*.")).map((name) => name.slice(1));
  const names = dnsNames.filter((name) => !name.startsWith("*."));
  const fits = (found = "") => {
    const name = found.replace(/\.$/, "");
    return wildcards.some((suffix) => name.endsWith(suffix)) || names.includes(name);
  };
  const questions = [
    async () => (await resolver.namesOf(address)).some((name) => fits(name)),
    ...names.map((name) => async () => (await resolver.addressesOf(name)).includes(address)),
    async () => wildcards.length > 0 && fits(await resolver.firstNameOf?.(address)),
  ];
  let problem: string | undefined;
  for (const ask of questions) {
    try {
      if (await ask()) return true;
    } catch (error) {
      problem = (error as Error).message;
    }
  }
  return problem;
}
