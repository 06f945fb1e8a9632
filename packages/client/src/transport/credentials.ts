import { isIP, type Socket } from "node:net";
import nodeTls, { type ConnectionOptions, type TLSSocket } from "node:tls";
import { ChannelCredentials } from "@grpc/grpc-js";
import { messageOf } from "@kvorum/base";
import {
  checkServerName,
  type DirectTrust,
  explainUntrusted,
  systemTrustContext,
  warnOfMisuse,
} from "@kvorum/base/node";
import { ClientError } from "../client-error.js";
import type { ClientOptions, TlsOptions } from "../client-options.js";
import type { Endpoint } from "./endpoint.js";
import { limitHandshake, plainCredentials } from "./limit-handshake.js";
import {
  CA_ADVICE,
  prepareTls,
  reloadTls,
  sameCertificates,
  warnIfExpired,
} from "./prepare-tls.js";

/**
 * What secures the channel to an endpoint. `onWarning` gets each text once.
 * @throws ClientError "OPTIONS"
 */
export function credentials(
  endpoint: Endpoint,
  given: TlsOptions | undefined,
  {
    onWarning = warnOfMisuse,
    caAdvice = CA_ADVICE,
  }: Pick<ClientOptions, "onWarning" | "caAdvice"> = {},
): ChannelCredentials {
  const isTls = endpoint.tls === "require" || (endpoint.tls !== "never" && given !== undefined);
  if (!isTls) return plainCredentials();
  const tls = { ...given };
  const warned = new Set<string>();
  const warn = (text: string) => {
    if (!warned.has(text)) onWarning(text);
    warned.add(text);
  };
  let current = load(tls, warn);
  // If `reload` is to supply the CA, its failure must not leave the system's CAs trusted instead.
  let hasFallback = Boolean(tls.ca);
  const refresh = async () => {
    if (!tls.reload) return;
    try {
      const next = await reloadTls(tls);
      if (!sameCertificates(next, current.tls)) current = load(next, warn);
      hasFallback = true;
    } catch (cause) {
      const reason = `failed to reload the certificates: ${messageOf(cause)}`;
      if (!hasFallback) throw new Error(reason, { cause });
      warn(`${reason}; keeping the old ones`);
    }
  };
  const { secure } = current;
  // grpc-js has no public way to change the certificates of a channel and keep its other defaults.
  secure._createSecureConnector = (...parameters) => {
    const connector = current.createConnector(...parameters);
    // Awaited before each attempt to connect.
    connector.waitForReady = refresh;
    connector.connect = async (plain) => {
      warnIfExpired(current.cert, warn);
      const { connectionOptions } = current.createConnector(...parameters) as unknown as Connector;
      const { cert, key, trustsSystem } = current;
      // grpc-js gives its own contexts the cipher suites of this variable.
      const ciphers = process.env.GRPC_SSL_CIPHER_SUITES;
      if (trustsSystem)
        connectionOptions.secureContext = systemTrustContext({ cert, key, ciphers });
      // A call that runs into its deadline says no more than that, so this is a warning too.
      const explain = (socket: TLSSocket) =>
        explainUntrusted(socket, caAdvice, (text) => warn(`${endpoint.target}: ${text}`));
      const socket = await handshake(plain, connectionOptions, { trust: current.trust, explain });
      return { socket, secure: true };
    };
    return connector;
  };
  return secure;
}

/** Source: SecureConnectorImpl in grpc-js's channel-credentials.ts. */
interface Connector {
  readonly connectionOptions: ConnectionOptions;
}

/** @throws ClientError "OPTIONS" */
function load(tls: TlsOptions, warn: (text: string) => void) {
  const { ca, key, cert, rejectUnauthorized, trust } = prepareTls(tls, warn);
  try {
    const secure = ChannelCredentials.createSsl(ca, key, cert, {
      rejectUnauthorized,
      checkServerIdentity: (host, peer) => checkServerName(host, peer, warn),
    });
    const createConnector = secure._createSecureConnector.bind(secure);
    // grpc-js takes the file of this variable for `ca`.
    const trustsSystem = rejectUnauthorized && !ca && !process.env.GRPC_DEFAULT_SSL_ROOTS_FILE_PATH;
    return { tls, cert, key, trust, trustsSystem, secure, createConnector };
  } catch (cause) {
    const reason = messageOf(cause);
    throw new ClientError("OPTIONS", `the TLS options are not usable: ${reason}`, { cause });
  }
}

/** Replaces the handshake of grpc-js, which gives no access to the socket before it ends. */
function handshake(
  plain: Socket,
  given: ConnectionOptions,
  {
    trust,
    explain,
  }: { readonly trust: DirectTrust; readonly explain: (socket: TLSSocket) => void },
) {
  const options = { ...given, socket: plain };
  // grpc-js sends the host as the server's name (SNI), also an IP address. RFC 6066 forbids that,
  // and Node refuses it from 25 on. The certificate is still checked against the address.
  if (isIP(options.servername ?? "") !== 0) delete options.servername;
  return new Promise<TLSSocket>((resolve, reject) => {
    const socket = nodeTls.connect(options, () => resolve(socket));
    trust.attach(socket, "serverAuth");
    explain(socket);
    limitHandshake(socket);
    socket.on("error", (error) => {
      reject(error);
      // TLS 1.3 refuses a client after the handshake, and grpc-js leaves that socket open.
      socket.destroy();
    });
  });
}
