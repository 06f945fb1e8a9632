import type { ConnectionOptions, DetailedPeerCertificate, TLSSocket } from "node:tls";
import { checkServerName, type DirectTrust, systemTrustContext } from "@kvorum/base/node";
import type { TlsConfig } from "../config/config.ts";
import { opensslCiphers } from "../config/tls-names.ts";
import type { Logger } from "../observe/logger.ts";
import { checkedContext } from "./checked-context.ts";
import { ClientIdentityCheck } from "./client-identity.ts";
import { nodeVersion, warnOfOldFiles } from "./server-tls.ts";
import { readAuthorities, readPemFile, WatchedFiles } from "./watched-files.ts";

/** What a member needs to call others over TLS. */
export interface DialTls {
  /** For one connection, with the certificates as they are on disk, or else the last good ones. */
  options(): ConnectionOptions;
  /** Takes each socket that was opened with `options`, before its handshake ends. */
  attach?(socket: TLSSocket): void;
}

/**
 * Prepares TLS for dialing other members. It presents the client certificate, or else the server
 * certificate, and verifies the peer against the CA file, or else the system's CAs. Common name,
 * host name and revocation are checked as for clients. With `--peer-auto-tls` the certificates are
 * self-signed, so nothing is verified.
 * @throws Error when files are missing or don't fit together, with etcd's message where it has one
 */
export function createDialTls(config: TlsConfig, logger: Logger): DialTls {
  const certFile = config.clientCertFile ?? config.certFile;
  const keyFile = config.clientKeyFile ?? config.keyFile;
  const { trustedCaFile } = config;
  const paths = [certFile, keyFile, trustedCaFile];
  const files = new WatchedFiles(paths, config);
  const identity = new ClientIdentityCheck(config);
  const ciphers = opensslCiphers(config.cipherSuites);
  let trust: DirectTrust | undefined;
  const fixed: ConnectionOptions = {
    ALPNProtocols: ["http/1.1"],
    minVersion: nodeVersion(config.minVersion) ?? "TLSv1.2",
    maxVersion: nodeVersion(config.maxVersion) ?? "TLSv1.3",
    rejectUnauthorized: !config.autoTls,
    checkServerIdentity(host, certificate) {
      const mismatch = checkServerName(host, certificate);
      if (mismatch !== undefined) return mismatch;
      // Node hands over the whole chain, whatever the type says.
      const reason = identity.refusalOf(certificate as DetailedPeerCertificate);
      return reason === undefined ? undefined : new Error(reason);
    },
    ...(ciphers === undefined ? {} : { ciphers }),
  };
  const read = (): ConnectionOptions => {
    const authorities = readAuthorities(trustedCaFile, logger);
    const options = {
      ...fixed,
      ...(certFile === undefined ? {} : { cert: readPemFile(certFile, "certificate") }),
      ...(keyFile === undefined ? {} : { key: readPemFile(keyFile, "private key") }),
      ...(authorities.ca === undefined ? {} : { ca: authorities.ca }),
    };
    // Node would parse key and certificates for each connection, which costs more than the handshake.
    const checked = checkedContext(options, paths);
    const trustsSystem = authorities.ca === undefined && !config.autoTls;
    const secureContext = trustsSystem ? systemTrustContext(options) : checked;
    trust = authorities.trust;
    return { ...options, secureContext };
  };
  let current = read();
  files.haveChanged();
  return {
    options() {
      try {
        if (files.haveChanged()) current = read();
      } catch (error) {
        files.forget();
        warnOfOldFiles(logger, { certFile, keyFile }, error);
      }
      return current;
    },
    attach: (socket) => trust?.attach(socket, "serverAuth"),
  };
}
