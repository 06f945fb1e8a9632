import { isIP } from "node:net";
import nodeTls, { type SecureContext, type TLSSocket } from "node:tls";
import { messageOf } from "@kvorum/base";
import {
  checkServerName,
  explainUntrusted,
  systemTrustContext,
  warnOfMisuse,
} from "@kvorum/base/node";
import { ClientError } from "../client-error.ts";
import type { ClientOptions, TlsOptions } from "../client-options.ts";
import type { Address, Endpoint } from "./endpoint.ts";
import {
  CA_ADVICE,
  type PreparedTls,
  prepareTls,
  reloadTls,
  sameCertificates,
  warnIfExpired,
} from "./prepare-tls.ts";

type SecurityOptions = Pick<ClientOptions, "tls" | "onWarning" | "caAdvice">;

/** Undefined for an endpoint without TLS. @throws ClientError "OPTIONS" */
export function credentialsFor(
  endpoint: Endpoint,
  options: SecurityOptions,
): Credentials | undefined {
  const { tls } = endpoint;
  const isTls = tls === "require" || (tls !== "never" && options.tls !== undefined);
  return isTls ? new Credentials(endpoint, options) : undefined;
}

/** Opens TLS connections to one endpoint. `onWarning` gets each text once. */
export class Credentials {
  readonly #endpoint: Endpoint;
  readonly #tls: TlsOptions;
  readonly #caAdvice: string;
  readonly #warn: (text: string) => void;
  #current: Loaded;
  /** If `reload` is to supply the CA, its failure must not leave the system's CAs trusted. */
  #hasFallback: boolean;

  /** @throws ClientError "OPTIONS" */
  constructor(endpoint: Endpoint, options: SecurityOptions) {
    const { onWarning = warnOfMisuse, caAdvice = CA_ADVICE } = options;
    const warned = new Set<string>();
    this.#warn = (text) => {
      if (!warned.has(text)) onWarning(text);
      warned.add(text);
    };
    this.#endpoint = endpoint;
    this.#tls = { ...options.tls };
    this.#caAdvice = caAdvice;
    this.#current = load(this.#tls, this.#warn);
    this.#hasFallback = Boolean(this.#tls.ca);
  }

  /** Picks up renewed certificates. @throws Error if that fails and there are no earlier ones */
  async refresh(): Promise<void> {
    if (!this.#tls.reload) return;
    try {
      const next = await reloadTls(this.#tls);
      if (!sameCertificates(next, this.#current.tls)) this.#current = load(next, this.#warn);
      this.#hasFallback = true;
    } catch (cause) {
      const reason = `failed to reload the certificates: ${messageOf(cause)}`;
      if (!this.#hasFallback) throw new Error(reason, { cause });
      this.#warn(`${reason}; keeping the old ones`);
    }
  }

  /** @param address one of the endpoint's; the certificate must carry the endpoint's name */
  connect(address: Address): TLSSocket {
    const { cert, key, rejectUnauthorized, trust, context, trustsSystem } = this.#current;
    const { target, serverName, address: named } = this.#endpoint;
    const name = this.#tls.serverName || serverName || ("host" in named ? named.host : "localhost");
    warnIfExpired(cert, this.#warn);
    const socket = nodeTls.connect({
      ...address,
      secureContext: trustsSystem ? systemTrustContext({ cert, key }) : context,
      rejectUnauthorized,
      ALPNProtocols: ["h2"],
      // An IP address is verified, but may not be sent as the server's name (RFC 6066).
      ...(isIP(name) === 0 ? { servername: name } : {}),
      checkServerIdentity: (_host, peer) => checkServerName(name, peer),
    });
    trust.attach(socket, "serverAuth");
    // A call that runs into its deadline says no more than that, so this is a warning too.
    explainUntrusted(socket, this.#caAdvice, (text) => this.#warn(`${target}: ${text}`));
    return socket;
  }
}

interface Loaded extends PreparedTls {
  readonly tls: TlsOptions;
  readonly context: SecureContext;
  readonly trustsSystem: boolean;
}

/** @throws ClientError "OPTIONS" */
function load(tls: TlsOptions, warn: (text: string) => void): Loaded {
  const prepared = prepareTls(tls, warn);
  const { ca, key, cert, rejectUnauthorized } = prepared;
  try {
    if (Boolean(key) !== Boolean(cert)) throw new Error("give both cert and key, or neither");
    // This also checks that the key fits the certificate. An empty list spares loading Node's CAs.
    const context = nodeTls.createSecureContext({ ca: ca ?? [], key, cert });
    return { ...prepared, tls, context, trustsSystem: rejectUnauthorized && !ca };
  } catch (cause) {
    const reason = messageOf(cause);
    throw new ClientError("OPTIONS", `the TLS options are not usable: ${reason}`, { cause });
  }
}
