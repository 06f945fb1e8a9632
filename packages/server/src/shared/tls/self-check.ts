import type { X509Certificate } from "node:crypto";
import { duplexPair } from "node:stream";
import { connect, createServer, type SecureContextOptions } from "node:tls";
import { messageOf } from "@kvorum/base";
import { type DirectTrust, isSignedBy, type Purpose, parseCertificates } from "@kvorum/base/node";
import type { TlsConfig } from "../config/config.ts";
import type { Logger } from "../observe/logger.ts";
import { adviceFor } from "./advice-for.ts";
import { handshakeFailure } from "./handshake-failure.ts";
import { onHandshake } from "./on-handshake.ts";
import { readAuthorities, readPemFile } from "./watched-files.ts";

export interface SelfCheckOptions {
  readonly config: TlsConfig;
  readonly logger: Logger;
  readonly endpoint: "client" | "peer";
}

/**
 * Logs the cause and remedy if the member's own CA file would refuse its certificate. OpenSSL
 * refuses some chains that Go accepts, and otherwise only another machine's log would hint at it.
 * The verdict is that of a real handshake, in memory. It is only a warning, since a single member
 * with Go clients works regardless. Never rejects.
 */
export async function warnOfRefusedCertificates(options: SelfCheckOptions): Promise<void> {
  const { config, logger, endpoint } = options;
  const { certFile, keyFile, clientCertFile, clientKeyFile, trustedCaFile } = config;
  if (trustedCaFile === undefined) return;
  const roles: [Purpose, string, string][] = [["serverAuth", certFile!, keyFile!]];
  if (endpoint === "peer") {
    roles.push(["clientAuth", clientCertFile ?? certFile!, clientKeyFile ?? keyFile!]);
  }
  for (const [purpose, certPath, keyPath] of roles) {
    const fields = { "cert-file": certPath, "trusted-ca-file": trustedCaFile, purpose };
    try {
      const cert = readPemFile(certPath, "certificate");
      const chain = parseCertificates(cert);
      const authorities = parseCertificates(readPemFile(trustedCaFile, "certificate"));
      const issuers = authorities.filter((ca) => chain.some((one) => belongsTo(one, ca)));
      // The other side may well have another CA file for this certificate.
      if (issuers.length === 0) continue;
      // The listener has already warned of corrupt certificates.
      const { ca, trust } = readAuthorities(trustedCaFile, undefined);
      const key = readPemFile(keyPath, "private key");
      const error = await refusalOf({ cert, key, ca }, { trust, purpose });
      if (error === undefined) continue;
      const remedy = adviceFor(error, { chain, issuers, purpose });
      logger.warn(`${endpoint} certificate fails verification`, { ...fields, error, remedy });
    } catch (error) {
      logger.warn(`failed to check the ${endpoint} certificate`, { ...fields, error });
    }
  }
}

function belongsTo(certificate: X509Certificate, ca: X509Certificate): boolean {
  return certificate.raw.equals(ca.raw) || isSignedBy(certificate, { ca });
}

/** Why a handshake with itself fails, where only the end with `purpose` is verified. */
function refusalOf(
  context: SecureContextOptions,
  { trust, purpose }: { readonly trust: DirectTrust; readonly purpose: Purpose },
): Promise<string | undefined> {
  const checksClient = purpose === "clientAuth";
  const [clientEnd, serverEnd] = duplexPair();
  return new Promise<string | undefined>((resolve) => {
    const server = createServer({ ...context, requestCert: checksClient }, (socket) => {
      socket.on("error", (error) => resolve(messageOf(error)));
      resolve(undefined);
    });
    server.on("tlsClientError", (error, socket) => {
      resolve(handshakeFailure(error, socket) ?? messageOf(error));
    });
    if (checksClient) onHandshake(server, (socket) => trust.attach(socket, purpose));
    server.emit("connection", serverEnd);
    const client = connect({
      ...context,
      socket: clientEnd,
      rejectUnauthorized: !checksClient,
      // Only the chain is in question; the names depend on who calls.
      checkServerIdentity: () => undefined,
    });
    client.on("error", ({ code, message }: NodeJS.ErrnoException) => {
      resolve(`${code}: ${message}`);
    });
    if (!checksClient) trust.attach(client, purpose);
  }).finally(() => {
    clientEnd.destroy();
    serverEnd.destroy();
  });
}
