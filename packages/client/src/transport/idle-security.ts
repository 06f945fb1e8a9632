import { isLoopbackHost, unknownProtection } from "@kvorum/base";
import { ClientError } from "../client-error.ts";
import type { ClientOptions, TlsOptions } from "../client-options.ts";
import { parseEndpoint } from "./endpoint.ts";

/**
 * Refuses options of TLS and authentication that would have no effect.
 * @throws ClientError "OPTIONS"
 */
export function refuseIdleSecurity(options: ClientOptions): void {
  const problem = topLevelProblem(options) ?? tlsProblem(options) ?? authProblem(options);
  if (problem !== undefined) throw new ClientError("OPTIONS", problem);
}

function topLevelProblem(options: ClientOptions): string | undefined {
  const name = unknownProtection(options, ["tls", "auth"]);
  const remedy = "write tls: { ca, cert, key } or auth: { username, password }";
  return name && `the client has no option ${JSON.stringify(name)}: ${remedy}`;
}

const TLS_OPTIONS: readonly string[] = [
  "ca",
  "cert",
  "key",
  "reload",
  "serverName",
  "insecureSkipVerify",
] satisfies (keyof TlsOptions)[];

function tlsProblem({ tls, endpoints }: ClientOptions): string | undefined {
  if (!tls) return undefined;
  const takes = `it takes { ${TLS_OPTIONS.join(", ")} }`;
  if (typeof tls === "string" || ArrayBuffer.isView(tls)) return `tls is no object: ${takes}`;
  const isUnknown = ([name, value]: [string, unknown]) => value && !TLS_OPTIONS.includes(name);
  const [unknown] = Object.entries(tls).find(isUnknown) ?? [];
  if (unknown !== undefined) return `tls has no option ${JSON.stringify(unknown)}: ${takes}`;
  // The target leaves out a password that the URL may have.
  const plain = endpoints
    .map(parseEndpoint)
    .find(
      ({ tls, address }) => tls === "never" && !("host" in address && isLoopbackHost(address.host)),
    );
  const remedy = "write https://, or leave them out";
  return plain && `the TLS settings would have no effect on http://${plain.target}: ${remedy}`;
}

function authProblem({ auth }: ClientOptions): string | undefined {
  const { username, token } = Object(auth);
  if (username && token) return "auth.username would have no effect with auth.token: remove one";
  if (username || token || !Object.values(Object(auth)).some(Boolean)) return undefined;
  return "auth names no user: it takes { username, password } or { token }";
}
