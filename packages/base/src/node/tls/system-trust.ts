// The system's trust store, which Go's programs use and Node's don't.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import {
  createSecureContext,
  rootCertificates,
  type SecureContext,
  type SecureContextOptions,
} from "node:tls";
import { isDeepStrictEqual } from "node:util";
import { systemCode } from "../../system-code.ts";
import { asTrustAnchors } from "./trust-anchors.ts";

/** The first of these files counts, and all directories. Source: Go's crypto/x509/root_linux.go. */
const FILES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/pki/tls/cacert.pem",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const DIRECTORIES = ["/etc/ssl/certs", "/etc/pki/tls/certs"];

const CERTIFICATE = /^-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/gm;

/** Read once for a process, as in Go, unless its variables change. */
let cached: Store | undefined;

interface Store {
  readonly variables: string;
  /** Whether Node's own CAs are left out. */
  readonly replacesNode: boolean;
  readonly anchors: Buffer | undefined;
  /** Parsing a whole store takes a tenth of a second, and some callers dial again and again. */
  latest?: { readonly options: SecureContextOptions; readonly context: SecureContext };
}

/**
 * A context for dialing without a CA file. It trusts the system's CAs and Node's. As in Go,
 * `SSL_CERT_FILE` replaces the system's bundle and `SSL_CERT_DIR` its directories; with either of
 * them, Node's CAs don't count. `NODE_EXTRA_CA_CERTS` always does. The context may be shared.
 * @throws as `createSecureContext`
 */
export function systemTrustContext(options: Omit<SecureContextOptions, "ca"> = {}): SecureContext {
  const { SSL_CERT_FILE, SSL_CERT_DIR, NODE_EXTRA_CA_CERTS } = process.env;
  const variables = [SSL_CERT_FILE, SSL_CERT_DIR, NODE_EXTRA_CA_CERTS].join("\n");
  if (cached?.variables !== variables) {
    const replacesNode = Boolean(SSL_CERT_FILE || SSL_CERT_DIR);
    const anchors = readAnchors(process.env, replacesNode ? [] : rootCertificates);
    cached = { variables, replacesNode, anchors };
  }
  const { replacesNode, anchors, latest } = cached;
  if (latest !== undefined && isDeepStrictEqual(latest.options, options)) return latest.context;
  const context = createSecureContext(replacesNode ? { ...options, ca: [] } : options);
  // Node's option `ca` calls the same method, but always on an empty store.
  if (anchors !== undefined) context.context.addCACert(anchors);
  cached.latest = { options, context };
  return context;
}

/** The store's certificates that are not among `known`; undefined if there are none. */
function readAnchors(env: NodeJS.ProcessEnv, known: readonly string[]): Buffer | undefined {
  const read = (path: string) => ifReadable(() => readFileSync(path, "latin1"));
  const bundle = (env.SSL_CERT_FILE ? [env.SSL_CERT_FILE] : FILES).map(read).find(Boolean);
  const files = (env.SSL_CERT_DIR ? env.SSL_CERT_DIR.split(":") : DIRECTORIES).flatMap((each) =>
    (ifReadable(() => readdirSync(each)) ?? []).map((name) => join(each, name)),
  );
  // Node leaves this file out of a context with `ca`.
  if (env.NODE_EXTRA_CA_CERTS) files.push(env.NODE_EXTRA_CA_CERTS);
  const keyOf = (pem: string) => pem.replace(/\s/g, "");
  const found = [bundle, ...files.map(read)].flatMap((text) => text?.match(CERTIFICATE) ?? []);
  const lacking = new Map(found.map((pem) => [keyOf(pem), pem]));
  for (const pem of known) lacking.delete(keyOf(pem));
  if (lacking.size === 0) return undefined;
  try {
    return asTrustAnchors(Buffer.from([...lacking.values()].join("\n"), "latin1"), () => {});
  } catch {
    // All are corrupt. Go skips those too, and a refused handshake names the remedy.
    return undefined;
  }
}

/** Each system has only some of the paths. */
function ifReadable<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    return undefined;
  }
}
