import { X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import { isSignedBy, matchesHost, parseAltNames, parseCertificates } from "@kvorum/base/node";
import type { TlsConfig } from "../config/config.ts";
import {
  issuerOf,
  normalizeSerial,
  parseRevocationLists,
  type RevocationList,
} from "./revocation-list.ts";
import { readConfiguredFile, readPemFile, WatchedFiles } from "./watched-files.ts";

const REFUSED = "client certificate authentication failed";
const UNVERIFIED_CHAIN =
  "transport: can't check the chain for revocation: it has certificates that did not sign it";

/**
 * The checks of a client's certificate that go beyond its chain: common name, host name, and the
 * revocation list. The chain itself was verified in the handshake.
 */
export class ClientIdentityCheck {
  readonly #config: TlsConfig;
  readonly #crl: WatchedFiles | undefined;
  #lists: readonly RevocationList[] = [];
  /** Undefined without a CA file. */
  #authorities: readonly X509Certificate[] | undefined;

  constructor(config: TlsConfig) {
    this.#config = config;
    const { crlFile, trustedCaFile } = config;
    this.#crl = crlFile === undefined ? undefined : new WatchedFiles([crlFile, trustedCaFile]);
  }

  /** Why the client may not stay, or undefined. A list that can't be read refuses every client. */
  refusal(socket: TLSSocket): string | undefined {
    const certificate = socket.getPeerCertificate(true);
    // Without a certificate the object is empty, whatever its type says.
    return certificate?.raw === undefined ? undefined : this.refusalOf(certificate);
  }

  /** The same for a certificate at hand, with its chain. */
  refusalOf(certificate: DetailedPeerCertificate): string | undefined {
    if (!this.#isAllowed(certificate)) return REFUSED;
    return this.#revocation(certificate);
  }

  #isAllowed(certificate: DetailedPeerCertificate): boolean {
    const { allowedCommonNames, allowedHostnames } = this.#config;
    if (allowedCommonNames.length > 0) {
      // Several common names stand in an array; like Go's parser, the last one counts.
      const commonName = [certificate.subject?.CN ?? ""].flat().at(-1)!;
      return allowedCommonNames.includes(commonName);
    }
    if (allowedHostnames.length === 0) return true;
    const altNames = parseAltNames(certificate.subjectaltname);
    if (allowedHostnames.some((name) => matchesHost(altNames, name))) return true;
    // OpenSSL also matches partial wildcards, such as "node-*.example.com".
    const parsed = new X509Certificate(certificate.raw);
    return allowedHostnames.some(
      (name) => isIP(name) === 0 && parsed.checkHost(name, { subject: "never" }) !== undefined,
    );
  }

  #revocation(leaf: DetailedPeerCertificate): string | undefined {
    if (this.#crl === undefined) return undefined;
    try {
      if (this.#crl.haveChanged()) {
        this.#lists = parseRevocationLists(readConfiguredFile(this.#config.crlFile!));
        this.#readAuthorities();
      }
      // Throws for a certificate that OpenSSL accepts although it is not valid DER.
      const linked = chainOf(leaf);
      let serial = findRevoked(linked, this.#lists);
      const chain = linked.map(({ raw }) => new X509Certificate(raw));
      serial ??= findRevoked(withSigners(chain, this.#authorities ?? []), this.#lists);
      if (serial) return `transport: certificate serial ${serial.toLowerCase()} revoked`;
      const isGenuine = this.#authorities === undefined || isSignedUpTo(chain, this.#authorities);
      return isGenuine ? undefined : UNVERIFIED_CHAIN;
    } catch (error) {
      this.#crl.forget();
      return (error as Error).message;
    }
  }

  /** Like the listener, it keeps the last good CA file while a new one is being written. */
  #readAuthorities(): void {
    const { trustedCaFile } = this.#config;
    if (trustedCaFile === undefined) return;
    try {
      this.#authorities = parseCertificates(readPemFile(trustedCaFile, "certificate"));
    } catch (error) {
      if (this.#authorities === undefined) throw error;
      this.#crl?.forget();
    }
  }
}

/**
 * Whether each certificate is signed by the next, up to one that a CA of the CA file has signed.
 *
 * Node does not report the chain that OpenSSL verified. It links the certificates that were sent by
 * their names alone, so a look-alike of a revoked intermediate could take that one's place.
 */
function isSignedUpTo(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): boolean {
  for (const [i, certificate] of chain.entries()) {
    const hasSigned = (ca: X509Certificate | undefined) => ca && isSignedBy(certificate, { ca });
    if (authorities.some((ca) => ca.raw.equals(certificate.raw) || hasSigned(ca))) return true;
    if (!hasSigned(chain[i + 1])) return false;
  }
  return false;
}

/** Adds the CA file's intermediates above a chain. Node misses those that only Go would choose. */
function withSigners(
  chain: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): X509Certificate[] {
  const all = new Set(chain);
  for (const certificate of all) {
    for (const ca of authorities) {
      if (isSignedBy(certificate, { ca }) && !isSignedBy(ca, { ca })) all.add(ca);
    }
  }
  return [...all];
}

/**
 * A list applies only to its issuer's certificates, since serial numbers are unique per authority.
 * Lists from outside the chain match by serial number alone, as in etcd. They apply to a leaf whose
 * issuer has no list, and to the whole chain if none of its issuers has a list.
 */
function findRevoked(
  chain: readonly Pick<X509Certificate, "raw" | "serialNumber">[],
  lists: readonly RevocationList[],
): string | undefined {
  const issuers = chain.map(({ raw }) => issuerOf(raw));
  const unknown = lists.filter(({ issuer }) => !issuers.includes(issuer));
  const isRevoked = (serial: string, at: number) => {
    const own = lists.filter(({ issuer }) => issuer === issuers[at]);
    const isInDoubt = own.length === 0 && (at === 0 || unknown.length === lists.length);
    return (isInDoubt ? unknown : own).some(({ serials }) => serials.has(serial));
  };
  return chain.map(({ serialNumber }) => normalizeSerial(serialNumber)).find(isRevoked);
}

/** Without the root, whose serial number may be that of a certificate that it has issued. */
function chainOf(leaf: DetailedPeerCertificate): readonly DetailedPeerCertificate[] {
  const chain = [leaf];
  // The root names itself as its issuer.
  for (let next = leaf.issuerCertificate; next && next !== next.issuerCertificate;) {
    if (chain.includes(next)) break;
    chain.push(next);
    next = next.issuerCertificate;
  }
  return chain;
}
