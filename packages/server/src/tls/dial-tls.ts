import {
  type ConnectionOptions,
  checkServerIdentity,
  type DetailedPeerCertificate,
} from "node:tls";
import type { TlsConfig } from "../config/config.js";
import { opensslCiphers } from "../config/tls-names.js";
import type { Logger } from "../observe/logger.js";
import { checkedContext } from "./checked-context.js";
import { ClientIdentityCheck } from "./client-identity.js";
import { nodeVersion, warnOfOldFiles } from "./server-tls.js";
import { readAuthorities, readConfiguredFile, readPemFile, WatchedFiles } from "./watched-files.js";

/** What a member needs to call others over TLS. */
export interface DialTls {
  /** For one connection, with the certificates as they are on disk, or else the last good ones. */
  options(): ConnectionOptions;
}

/**
 * Prepares TLS for dialing other members. It presents the client certificate, or else the server
 * certificate, and verifies the peer against the CA file, or else Node's authorities. Common name,
 * host name and revocation are checked as for clients. With `--peer-auto-tls` the certificates are
 * self-signed, so nothing is verified.
 * @param isIdle no member is known to use TLS. The files may then be placeholders, as optional
 *   secrets are, and nobody is trusted until they are filled.
 * @throws Error when files are missing or don't fit together, with etcd's message where it has one
 */
export function createDialTls(config: TlsConfig, logger: Logger, { isIdle = false } = {}): DialTls {
  const certFile = config.clientCertFile ?? config.certFile;
  const keyFile = config.clientKeyFile ?? config.keyFile;
  const { trustedCaFile } = config;
  const paths = [certFile, keyFile, trustedCaFile];
  const files = new WatchedFiles(paths);
  const identity = new ClientIdentityCheck(config);
  const ciphers = opensslCiphers(config.cipherSuites);
  const fixed: ConnectionOptions = {
    ALPNProtocols: ["http/1.1"],
    minVersion: nodeVersion(config.minVersion) ?? "TLSv1.2",
    maxVersion: nodeVersion(config.maxVersion) ?? "TLSv1.3",
    rejectUnauthorized: !config.autoTls,
    checkServerIdentity(host, certificate) {
      const mismatch = checkServerIdentity(host, certificate);
      if (mismatch !== undefined) return mismatch;
      // Node hands over the whole chain, whatever the type says.
      const reason = identity.refusalOf(certificate as DetailedPeerCertificate);
      return reason === undefined ? undefined : new Error(reason);
    },
    ...(ciphers === undefined ? {} : { ciphers }),
  };
  const read = (): ConnectionOptions => {
    const options = {
      ...fixed,
      ...(certFile === undefined ? {} : { cert: readPemFile(certFile, "certificate") }),
      ...(keyFile === undefined ? {} : { key: readPemFile(keyFile, "private key") }),
      ...(trustedCaFile === undefined ? {} : { ca: readAuthorities(trustedCaFile, logger) }),
    };
    // Node would parse key and certificates for each connection, which costs more than the handshake.
    const secureContext = checkedContext(options, paths);
    return { ...options, secureContext };
  };
  let current: ConnectionOptions = { ...fixed, ca: [] };
  try {
    current = read();
  } catch (error) {
    if (!isIdle) throw error;
    // A file that can't even be read is no placeholder.
    for (const path of paths) if (path !== undefined) readConfiguredFile(path);
    logger.warn("can't call members over TLS until the peer certificate files are usable", {
      error,
    });
  }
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
  };
}
