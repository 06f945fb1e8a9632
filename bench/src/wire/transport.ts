import { connect as connectTcp, type OnReadOpts, type Socket } from "node:net";
import {
  type ConnectionOptions,
  connect as connectTls,
  createSecureContext,
  type SecureContext,
} from "node:tls";
import { messageOf } from "@kvorum/base";
import { checkServerName, explainUntrusted, systemTrustContext } from "@kvorum/base/node";

/** What proves the server and, where asked for, the client; PEM. */
export interface TlsOptions {
  readonly ca?: Buffer | undefined;
  readonly cert?: Buffer | undefined;
  readonly key?: Buffer | undefined;
  /** Accepts any certificate. */
  readonly skipVerify?: boolean;
}

export interface TransportOptions {
  readonly endpoint: string;
  readonly tls?: TlsOptions | undefined;
  readonly onOpen: () => void;
  /** The bytes are valid only during the call. */
  readonly onBytes: (bytes: Buffer, length: number) => void;
  /** Also if it never opened. */
  readonly onClosed: (reason: string) => void;
}

/**
 * Bytes read at one time, for all connections: each is done with them when its callback returns.
 */
const READ_BYTES = 256 * 1024;
let readBuffer: Buffer | undefined;

/** Connects a socket that reads into one shared buffer, so that reading allocates nothing. */
export function openTransport(options: TransportOptions): Socket {
  const common = { ...addressOf(options.endpoint), onread: readingInto(options.onBytes) };
  const socket = options.tls === undefined ? connectTcp(common) : openTls(common, options.tls);
  let reason = "the server closed the connection";
  socket.setNoDelay(true);
  socket.once(options.tls === undefined ? "connect" : "secureConnect", options.onOpen);
  socket.on("error", (error) => {
    reason = messageOf(error);
  });
  return socket.once("close", () => options.onClosed(reason));
}

/** Node's options for "host:port", or for the absolute path of a Unix socket. */
export function addressOf(endpoint: string): { path: string } | { host: string; port: number } {
  if (endpoint.startsWith("/")) return { path: endpoint };
  const split = endpoint.lastIndexOf(":");
  const host = endpoint.slice(0, split).replace(/^\[(.*)\]$/, "$1");
  return { host, port: Number(endpoint.slice(split + 1)) };
}

function readingInto(onBytes: TransportOptions["onBytes"]): OnReadOpts {
  readBuffer ??= Buffer.allocUnsafeSlow(READ_BYTES);
  const shared = readBuffer;
  return {
    buffer: shared,
    callback: (length) => {
      onBytes(shared, length);
      return true;
    },
  };
}

function openTls(common: ConnectionOptions, tls: TlsOptions): Socket {
  const socket = connectTls({
    ...common,
    ALPNProtocols: ["h2"],
    rejectUnauthorized: tls.skipVerify !== true,
    secureContext: contextOf(tls),
    checkServerIdentity: checkServerName,
  });
  explainUntrusted(socket, "give its CA with --cacert");
  return socket;
}

/** Reading the certificates again for each connection would take longer than its handshake. */
export function contextOf(tls: TlsOptions): SecureContext {
  const known = contexts.get(tls);
  if (known !== undefined) return known;
  const { ca, cert, key } = tls;
  const context = ca ? createSecureContext({ ca, cert, key }) : systemTrustContext({ cert, key });
  contexts.set(tls, context);
  return context;
}

const contexts = new WeakMap<TlsOptions, SecureContext>();
