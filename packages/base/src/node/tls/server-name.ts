import { isIP, SocketAddress } from "node:net";
import { checkServerIdentity, type PeerCertificate } from "node:tls";

/**
 * Checks that a server's certificate is for `host`; for the option `checkServerIdentity`. It
 * accepts what Go accepts, and also partial wildcards, as Node does. The common name never counts:
 * a CA that signs clients' certificates lets their owners choose it.
 */
export function checkServerName(host: string, certificate: PeerCertificate): Error | undefined {
  const names = parseAltNames(certificate.subjectaltname);
  if (matchesHost(names, host)) return undefined;
  // Node is not asked, since it has taken an IPv6 address for a host name (nodejs/node#64144).
  const isAddress = isIP(host) !== 0;
  if (!isAddress && names.dnsNames.length > 0) return checkServerIdentity(host, certificate);
  const reason = isAddress
    ? `IP: ${host} is not in the cert's list: ${names.ips.map(canonicalIp).join(", ")}`
    : `it has no DNS name, and its common name doesn't count: reissue it with subjectAltName=DNS:${host}`;
  const error = new Error(`Hostname/IP does not match certificate's altnames: ${reason}`);
  return Object.assign(error, { code: "ERR_TLS_CERT_ALTNAME_INVALID", reason, host });
}

/** The subject alternative names of a certificate that can name a host. */
export interface AltNames {
  readonly ips: readonly string[];
  readonly dnsNames: readonly string[];
}

/**
 * Node shows them as `DNS:a.example, IP Address:127.0.0.1`, and anything with a comma or a quote in
 * it as a JSON string. The expression takes name after name, so that none is found inside another.
 */
const ALT_NAME = /(?:, )?([^:,"]+):("(?:[^"\\]|\\.)*"|[^,]*)/gy;

/** @param shown a certificate's `subjectAltName`, as Node gives it */
export function parseAltNames(shown: string | undefined): AltNames {
  const ips: string[] = [];
  const dnsNames: string[] = [];
  for (const [, kind, text = ""] of (shown ?? "").matchAll(ALT_NAME)) {
    const name = text.startsWith('"') ? String(JSON.parse(text)) : text;
    if (kind === "DNS") dnsNames.push(name);
    else if (kind === "IP Address") ips.push(name);
  }
  return { ips, dnsNames };
}

/**
 * Whether the names cover a host name or IP address, by the rules of Go's VerifyHostname. Unlike in
 * Node and OpenSSL, a wildcard needs only one label after it, as in `*.store`.
 */
export function matchesHost({ ips, dnsNames }: AltNames, host: string): boolean {
  const address = host.replace(/^\[(.+)\]$/, "$1");
  if (isIP(address) !== 0) return ips.map(canonicalIp).includes(canonicalIp(address));
  const given = lowerCase(host);
  const name = given.replace(/\.$/, "");
  const labels = name.split(".");
  const isValid = labels.every((label) => LABEL.test(label));
  const wildcard = isValid && labels.length > 1 ? ["*", ...labels.slice(1)].join(".") : undefined;
  const wanted = isValid ? [given, name, wildcard] : [given];
  return name !== "" && dnsNames.some((pattern) => wanted.includes(lowerCase(pattern)));
}

const LABEL = /^[a-z0-9_][a-z0-9_-]*$/;

/** ASCII only: Unicode's rules would turn the Kelvin sign into a "k". */
function lowerCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase());
}

/** Drops an IPv6 zone. An IPv4-mapped address equals its IPv4 address, as in Go. */
function canonicalIp(ip: string): string {
  if (isIP(ip) !== 6) return ip;
  const { address } = new SocketAddress({ address: ip.replace(/%.*/, ""), family: "ipv6" });
  return address.replace(/^::ffff:(?=\d+\.)/, "");
}
