import { isIP } from "node:net";
import { ChannelCredentials } from "@grpc/grpc-js";
import { decodePem, messageOf } from "@kvorum/base";
import { asTrustAnchors, warnOfMisuse } from "@kvorum/base/node";
import { ClientError } from "./client-error.js";
import type { TlsOptions } from "./client-options.js";
import type { Endpoint } from "./endpoint.js";

/** What secures the channel to an endpoint. @throws ClientError "OPTIONS" */
export function credentials(endpoint: Endpoint, tls: TlsOptions | undefined): ChannelCredentials {
  const isTls = endpoint.tls === "require" || (endpoint.tls !== "never" && tls !== undefined);
  if (!isTls) return ChannelCredentials.createInsecure();
  const [ca, key, cert] = [pemOf(tls, "ca"), pemOf(tls, "key"), pemOf(tls, "cert")];
  try {
    const rejectUnauthorized = !skipsVerification(tls);
    return withMendedConnector(ChannelCredentials.createSsl(ca, key, cert, { rejectUnauthorized }));
  } catch (cause) {
    const reason = messageOf(cause);
    throw new ClientError("OPTIONS", `the TLS options are not usable: ${reason}`, { cause });
  }
}

/** From an environment variable the option comes as a text, and "false" is truthy. */
function skipsVerification(tls: TlsOptions | undefined): boolean {
  const given = tls?.insecureSkipVerify;
  return Boolean(given) && !/^(false|0|no|off)$/i.test(String(given));
}

/**
 * grpc-js sends the host as the server's name (SNI), also an IP address. RFC 6066 forbids that, and
 * Node refuses it from 25 on. grpc-js has no option for it, so the name is taken out of its connector.
 * The certificate is still checked against the address. The connector also closes a failed socket.
 */
function withMendedConnector(secure: ChannelCredentials): ChannelCredentials {
  const create = secure._createSecureConnector.bind(secure);
  secure._createSecureConnector = (...parameters) => {
    const connector = create(...parameters);
    const { connectionOptions } = connector as unknown as GrpcConnector;
    if (isIP(connectionOptions.servername ?? "") !== 0) delete connectionOptions.servername;
    const connect = connector.connect.bind(connector);
    connector.connect = async (plain) => {
      const result = await connect(plain);
      // TLS 1.3 refuses a client after the handshake, and grpc-js leaves that socket open.
      result.socket.once("error", () => result.socket.destroy());
      return result;
    };
    return connector;
  };
  return secure;
}

/** Source: SecureConnectorImpl in grpc-js's channel-credentials.ts. */
interface GrpcConnector {
  readonly connectionOptions: { servername?: string };
}

/** One of the options as OpenSSL takes it. @throws ClientError "OPTIONS" */
export function pemOf(tls: TlsOptions | undefined, name: "ca" | "key" | "cert"): Buffer | null {
  const given: unknown = tls?.[name];
  if (given === "" && name === "ca" && !skipsVerification(tls))
    warnOfMisuse("tls.ca is an empty text, so the system's authorities are trusted");
  // As from `cert: path && readFileSync(path)`.
  if (!given || (name === "ca" && skipsVerification(tls))) return null;
  const refusal = (reason: string) =>
    new ClientError("OPTIONS", `the TLS options are not usable: ${name} ${reason}`);
  const bytes = typeof given === "string" ? Buffer.from(given) : given;
  if (!ArrayBuffer.isView(bytes)) throw refusal("is no Buffer: give the content of a PEM file");
  const decoded = decodePem(bytes as Uint8Array, name === "key" ? "private key" : "certificate");
  if (decoded.kind !== "pem") throw refusal(decoded.message);
  if (name !== "ca") return decoded.bytes;
  try {
    return asTrustAnchors(decoded.bytes, (text) => warnOfMisuse(`tls.ca ${text}`));
  } catch (error) {
    throw refusal(messageOf(error));
  }
}
