// The system's trust store, which Go's programs use and Node's don't.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { rootCertificates, type SecureContext } from "node:tls";
import { systemCode } from "../../system-code.js";
import { asTrustAnchors } from "./trust-anchors.js";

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
let cached: { readonly variables: string; readonly anchors: Buffer | undefined } | undefined;
const extended = new WeakSet<SecureContext>();

/**
 * Makes a context without `ca` trust the system's CAs besides Node's; idempotent. `SSL_CERT_FILE`
 * and `SSL_CERT_DIR` name another store.
 *
 * Rejected: passing all of them as `ca`, which parses Node's 150 again for every context.
 */
export function withSystemTrust(context: SecureContext): SecureContext {
  const { SSL_CERT_FILE, SSL_CERT_DIR, NODE_EXTRA_CA_CERTS } = process.env;
  const variables = [SSL_CERT_FILE, SSL_CERT_DIR, NODE_EXTRA_CA_CERTS].join("\n");
  if (cached?.variables !== variables) cached = { variables, anchors: readAnchors(process.env) };
  // Node's option `ca` calls the same method, but on an empty store.
  if (cached.anchors && !extended.has(context)) context.context.addCACert(cached.anchors);
  extended.add(context);
  return context;
}

/** The certificates that Node lacks; undefined if there are none. */
function readAnchors(env: NodeJS.ProcessEnv): Buffer | undefined {
  const read = (path: string) => ifReadable(() => readFileSync(path, "latin1"));
  const bundle = (env.SSL_CERT_FILE ? [env.SSL_CERT_FILE] : FILES).map(read).find(Boolean);
  const files = (env.SSL_CERT_DIR ? env.SSL_CERT_DIR.split(":") : DIRECTORIES).flatMap((each) =>
    (ifReadable(() => readdirSync(each)) ?? []).map((name) => join(each, name)),
  );
  // Node 20 forgets this file's certificates when a context gets more.
  if (env.NODE_EXTRA_CA_CERTS) files.push(env.NODE_EXTRA_CA_CERTS);
  const keyOf = (pem: string) => pem.replace(/\s/g, "");
  const found = [bundle, ...files.map(read)].flatMap((text) => text?.match(CERTIFICATE) ?? []);
  const lacking = new Map(found.map((pem) => [keyOf(pem), pem]));
  for (const pem of rootCertificates) lacking.delete(keyOf(pem));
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
