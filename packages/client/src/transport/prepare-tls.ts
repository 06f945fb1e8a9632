import { X509Certificate } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { decodePem, messageOf } from "@kvorum/base";
import { asTrustAnchors, DirectTrust, nodeClock } from "@kvorum/base/node";
import { ClientError } from "../client-error.ts";
import type { TlsCertificates, TlsOptions } from "../client-options.ts";
import { owned } from "../owned.ts";

export const CA_ADVICE = "give its CA as tls.ca";

/** The TLS options in the form that Node takes. */
export interface PreparedTls {
  readonly ca: Buffer | undefined;
  readonly key: Buffer | undefined;
  readonly cert: Buffer | undefined;
  readonly rejectUnauthorized: boolean;
  /** To be attached to each socket. */
  readonly trust: DirectTrust;
}

/** @throws ClientError "OPTIONS" */
export function prepareTls(tls: TlsOptions, warn: (text: string) => void): PreparedTls {
  const rejectUnauthorized = !skipsVerification(tls);
  if (rejectUnauthorized && (tls.ca as unknown) === "") {
    throw refusal("ca", "is an empty text: give a CA, or leave it out to trust the system's");
  }
  if (!rejectUnauthorized && tls.ca?.length) {
    throw refusal("ca", "would have no effect with insecureSkipVerify: remove one of them");
  }
  const authorities = rejectUnauthorized ? pemOf(tls, "ca") : undefined;
  let ca: Buffer | undefined;
  try {
    ca = authorities && asTrustAnchors(authorities, (text) => warn(`tls.ca ${text}`));
  } catch (error) {
    throw refusal("ca", messageOf(error));
  }
  const trust = new DirectTrust(authorities);
  return { ca, key: pemOf(tls, "key"), cert: pemOf(tls, "cert"), rejectUnauthorized, trust };
}

const NAMES = ["ca", "cert", "key"] as const;

/** The options with what their `reload` returns now. @throws what `reload` throws */
export async function reloadTls(tls: TlsOptions): Promise<TlsOptions> {
  if (!tls.reload) return tls;
  const loaded = await tls.reload();
  const next = { ...tls };
  for (const name of NAMES) {
    const value: Buffer | string | undefined = loaded[name];
    // A file that is being rewritten may read as "", which must not count as "no CA".
    if (typeof value === "string") next[name] = Buffer.from(value);
    else if (value) next[name] = owned(value);
  }
  return next;
}

export function sameCertificates(a: TlsCertificates, b: TlsCertificates): boolean {
  return NAMES.every((name) => isDeepStrictEqual(a[name], b[name]));
}

/** A server drops a client whose certificate has expired, and need not say why. */
export function warnIfExpired(cert: Buffer | undefined, warn: (text: string) => void): void {
  if (cert === undefined) return;
  const { validTo } = new X509Certificate(cert);
  if (Date.parse(validTo) < nodeClock.wallMs()) {
    warn(`the client certificate expired on ${validTo}: renew it`);
  }
}

/** From an environment variable the option comes as a text, and "false" is truthy. */
function skipsVerification({ insecureSkipVerify: given }: TlsOptions): boolean {
  return Boolean(given) && !/^(false|0|no|off)$/i.test(String(given));
}

function pemOf(tls: TlsOptions, name: keyof TlsCertificates): Buffer | undefined {
  const given: unknown = tls[name];
  // As from `cert: path && readFileSync(path)`.
  if (!given) return undefined;
  const bytes = typeof given === "string" ? Buffer.from(given) : given;
  if (!ArrayBuffer.isView(bytes))
    throw refusal(name, "is no Buffer: give the content of a PEM file");
  const decoded = decodePem(bytes as Uint8Array, name === "key" ? "private key" : "certificate");
  if (decoded.kind !== "pem") throw refusal(name, decoded.message);
  return decoded.bytes;
}

function refusal(name: keyof TlsCertificates, reason: string): ClientError {
  return new ClientError("OPTIONS", `the TLS options are not usable: ${name} ${reason}`);
}
