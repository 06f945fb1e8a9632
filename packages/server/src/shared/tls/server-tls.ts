import { constants } from "node:crypto";
import type { Socket } from "node:net";
import {
  createServer,
  type SecureContextOptions,
  type Server,
  type TLSSocket,
  type TlsOptions,
} from "node:tls";
import { messageOf } from "@kvorum/base";
import type { DirectTrust } from "@kvorum/base/node";
import type { TlsConfig, TlsVersion } from "../config/config.ts";
import { opensslCiphers } from "../config/tls-names.ts";
import type { Logger } from "../observe/logger.ts";
import { checkedContext } from "./checked-context.ts";
import { ClientIdentityCheck } from "./client-identity.ts";
import { handshakeFailure } from "./handshake-failure.ts";
import { LateHandshakes } from "./late-handshakes.ts";
import { onHandshake } from "./on-handshake.ts";
import { findSanMismatch, type HostResolver, systemResolver } from "./san-check.ts";
import { warnOfRefusedCertificates } from "./self-check.ts";
import { readAuthorities, readPemFile, WatchedFiles } from "./watched-files.ts";

/** What a TLS listener needs, read and checked once at the start. */
export interface ServerTls {
  /**
   * A server that hands over each client that may stay, after its handshake. Each new connection
   * gets the certificates as they are on disk. Clients that fail the checks of chain, common name,
   * host name or revocation are disconnected; these and failed handshakes are logged.
   */
  createServer(onClient: (socket: TLSSocket) => void): Server;
}

export interface ServerTlsOptions {
  readonly config: TlsConfig;
  readonly logger: Logger;
  /** Named in log lines. Peers speak only HTTP/1.1, and must call from a host their cert names. */
  readonly endpoint: "client" | "peer";
  /** For the names in peers' certificates; undefined: the machine's. */
  readonly resolver?: HostResolver;
  /** A client that has not finished its handshake by then is disconnected. Default: etcd's 10 s. */
  readonly handshakeTimeoutMs?: number;
}

/** Source: etcd tlsHandshakeTimeout. */
const HANDSHAKE_TIMEOUT_MS = 10_000;

const NODE_VERSIONS = { "TLS1.2": "TLSv1.2", "TLS1.3": "TLSv1.3" } as const;

/**
 * Reads certificates and keys and prepares a TLS listener with etcd's rules: a CA file or
 * `clientCertAuth` demands a certificate from every client, ALPN offers h2 and http/1.1.
 * @throws Error when files are missing or don't fit together, with etcd's message where it has one
 */
export function createServerTls(options: ServerTlsOptions): ServerTls {
  const { config, logger, endpoint } = options;
  const problem = findContradiction(config);
  if (problem !== undefined) throw new Error(problem);
  const initial = readContext(config, logger);
  void warnOfRefusedCertificates({ config, logger, endpoint });
  const identity = new ClientIdentityCheck(config);
  const checksOrigin = endpoint === "peer" && !config.skipClientSanVerification;
  const resolver = options.resolver ?? systemResolver;
  const lateHandshakes = new LateHandshakes(options.handshakeTimeoutMs ?? HANDSHAKE_TIMEOUT_MS);
  const spoken = endpoint === "peer" ? ["http/1.1"] : ["h2", "http/1.1"];
  const tlsOptions: TlsOptions = {
    ...initial.options,
    requestCert: demandsCertificate(config),
    rejectUnauthorized: demandsCertificate(config),
    // With `ALPNProtocols`, each socket would keep a copy that pins 64 KiB of Node's buffer pool.
    ALPNCallback: ({ protocols }) => spoken.find((protocol) => protocols.includes(protocol)),
    handshakeTimeout: lateHandshakes.nodeTimeoutMs,
    noDelay: true,
  };
  const logRejection = (socket: TLSSocket, reason: string) =>
    logger.warn(`rejected connection on ${endpoint} endpoint`, {
      "remote-addr": addressOf(socket),
      error: reason,
    });
  return {
    createServer(onClient) {
      const admit = (socket: TLSSocket, mismatch: string | undefined) => {
        const reason = mismatch ?? identity.refusal(socket);
        if (reason === undefined) {
          onClient(socket);
          return;
        }
        logRejection(socket, reason);
        // What the client does to a socket that is being closed is of no interest.
        socket.on("error", () => {});
        socket.destroy();
      };
      const server = createServer(tlsOptions, (socket) => {
        const certificate = checksOrigin ? socket.getPeerCertificate()?.raw : undefined;
        if (certificate === undefined) admit(socket, undefined);
        else void admitByOrigin(socket, { certificate, resolver, admit });
      });
      followFiles(server, { config, logger, initial });
      server.on("tlsClientError", (error, socket) => {
        const fail = () => {
          const reason = handshakeFailure(error, socket);
          if (reason !== undefined) logRejection(socket, reason);
          socket.destroy();
        };
        // Node reports a handshake that takes too long, and leaves the connection open.
        const { code }: NodeJS.ErrnoException = error;
        if (code === "ERR_TLS_HANDSHAKE_TIMEOUT") lateHandshakes.wait(socket, fail);
        else fail();
      });
      lateHandshakes.watch(server);
      return server;
    },
  };
}

/** Asks the name service first, which takes time: until then the socket's errors end here. */
async function admitByOrigin(
  socket: TLSSocket,
  context: {
    readonly certificate: Buffer;
    readonly resolver: HostResolver;
    readonly admit: (socket: TLSSocket, mismatch: string | undefined) => void;
  },
): Promise<void> {
  const { certificate, resolver, admit } = context;
  const onError = () => socket.destroy();
  socket.on("error", onError);
  const found = findSanMismatch(certificate, socket.remoteAddress ?? "", resolver);
  // A certificate whose names can't be read counts as a mismatch.
  const mismatch = await found.catch(messageOf);
  socket.off("error", onError);
  if (!socket.destroyed) admit(socket, mismatch);
}

/** Node reports a refused certificate after closing, when only the raw socket has the address. */
function addressOf(socket: TLSSocket & { readonly _parent?: Socket | null }): string {
  const { remoteAddress = "", remotePort = "" } = socket.remoteAddress
    ? socket
    : (socket._parent ?? socket);
  return `${remoteAddress}:${remotePort}`;
}

function demandsCertificate(config: TlsConfig): boolean {
  return config.clientCertAuth || config.trustedCaFile !== undefined;
}

function findContradiction(config: TlsConfig): string | undefined {
  const { certFile, keyFile, clientCertFile, clientKeyFile } = config;
  if (certFile === undefined || keyFile === undefined) {
    const files = `key: ${keyFile ?? ""}, cert: ${certFile ?? ""}`;
    return `KeyFile and CertFile must both be present[${files}]`;
  }
  if ((clientCertFile === undefined) !== (clientKeyFile === undefined)) {
    const files = `key: ${clientKeyFile ?? ""}, cert: ${clientCertFile ?? ""}`;
    return `ClientKeyFile and ClientCertFile must both be present or both absent: ${files}]`;
  }
  const { allowedCommonNames: names, allowedHostnames: hosts } = config;
  if (names.length === 0 || hosts.length === 0) return undefined;
  const both = `cns=${goList(names)}, hostnames=${goList(hosts)}`;
  return `AllowedCNs and AllowedHostnames are mutually exclusive (${both})`;
}

function goList(texts: readonly string[]): string {
  return `[${texts.map((text) => JSON.stringify(text)).join(" ")}]`;
}

/** What the files held when they were last read. */
interface Context {
  readonly options: SecureContextOptions;
  readonly trust: DirectTrust;
}

function readContext(config: TlsConfig, logger: Logger): Context {
  const { trustedCaFile } = config;
  const ciphers = opensslCiphers(config.cipherSuites);
  const cert = readPemFile(config.certFile!, "certificate");
  const key = readPemFile(config.keyFile!, "private key");
  const { ca, trust } = readAuthorities(trustedCaFile, logger);
  const options: SecureContextOptions = {
    cert,
    key,
    minVersion: nodeVersion(config.minVersion) ?? "TLSv1.2",
    maxVersion: nodeVersion(config.maxVersion) ?? "TLSv1.3",
    ...(ca === undefined ? {} : { ca }),
    ...(ciphers === undefined ? {} : { ciphers }),
    // A certificate is checked only after the first handshake. A renegotiation could present
    // another one, and a resumed session would outlive the certificate.
    secureOptions:
      constants.SSL_OP_NO_RENEGOTIATION |
      (demandsCertificate(config) ? constants.SSL_OP_NO_TICKET : 0),
  };
  checkedContext(options, [config.certFile, config.keyFile, trustedCaFile]);
  return { options, trust };
}

/** Node's name of a protocol version. */
export function nodeVersion(version: TlsVersion | undefined) {
  return version && NODE_VERSIONS[version];
}

/** Gives each new connection the certificates as they are on disk. */
function followFiles(
  server: Server,
  state: { readonly config: TlsConfig; readonly logger: Logger; readonly initial: Context },
): void {
  const { config, logger } = state;
  const files = new WatchedFiles([config.certFile, config.keyFile, config.trustedCaFile], config);
  let { trust } = state.initial;
  // Before the server's own listener, which takes the secure context for this connection.
  server.prependListener("connection", (plain: Socket) => {
    // Reading `remoteAddress` makes the socket cache it; see `addressOf`.
    void plain.remoteAddress;
    try {
      if (!files.haveChanged()) return;
      const context = readContext(config, logger);
      server.setSecureContext(context.options);
      trust = context.trust;
    } catch (error) {
      files.forget();
      warnOfOldFiles(logger, config, error);
    }
  });
  if (demandsCertificate(config)) {
    onHandshake(server, (socket) => trust.attach(socket, "clientAuth"));
  }
}

/** While the files are being replaced they may not fit together: the last good ones serve on. */
export function warnOfOldFiles(
  logger: Logger,
  { certFile, keyFile }: Pick<TlsConfig, "certFile" | "keyFile">,
  error: unknown,
): void {
  const fields = { "cert-file": certFile, "key-file": keyFile, error };
  logger.warn("failed to reload certificate files, keeping the old ones", fields);
}
