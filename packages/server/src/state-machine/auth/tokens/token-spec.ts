import { decodePem, goQuote, type PemContent, parseGoDuration } from "@kvorum/base";
import type { Logger } from "../../../shared/observe/logger.ts";
import {
  isJwtMethod,
  isSecretMethod,
  type JwtOptions,
  keyShortfall,
  readJwtKeys,
} from "./jwt-options.ts";

/** The kind of tokens that a member makes and takes. */
export type TokenSpec =
  | { readonly kind: "simple"; readonly ttlSeconds: number }
  | { readonly kind: "jwt"; readonly options: JwtOptions }
  | { readonly kind: "none" };

/** Text of etcd's server/auth. */
const INVALID_OPTIONS = "auth: invalid auth options";

/** Source: etcd's DefaultTTL. */
const DEFAULT_TTL = "5m";
const NS_PER_MS = 1e6;

const KNOWN_OPTIONS: ReadonlySet<string> = new Set(["sign-method", "pub-key", "priv-key", "ttl"]);

/**
 * Reads `--auth-token`: "simple", "", or "jwt" with options behind commas: sign-method=RS256,
 * pub-key=FILE, priv-key=FILE, ttl=5m.
 * @throws Error what is wrong with it or with a key file
 */
export function readTokenSpec(
  text: string,
  context: {
    readonly ttlSeconds: number;
    /** @throws Error */
    readonly readFile: (path: string) => Buffer;
    readonly logger: Logger;
  },
): TokenSpec {
  const [kind = "", ...pairs] = text.split(",");
  const options = readPairs(pairs);
  const unknown = [...options.keys()].find((name) => kind !== "jwt" || !KNOWN_OPTIONS.has(name));
  if (unknown !== undefined) {
    const remedy = `only jwt takes options, namely ${[...KNOWN_OPTIONS].join(", ")}`;
    throw new Error(`${INVALID_OPTIONS}: ${goQuote(unknown)} would have no effect: ${remedy}`);
  }
  switch (kind) {
    case "simple":
      return { kind, ttlSeconds: context.ttlSeconds };
    case "":
      return { kind: "none" };
    case "jwt":
      return { kind, options: readJwtOptions(options, context) };
    default:
      throw new Error(INVALID_OPTIONS);
  }
}

function readPairs(pairs: readonly string[]): ReadonlyMap<string, string> {
  const options = new Map<string, string>();
  for (const pair of pairs) {
    const [name = "", value, ...rest] = pair.split("=");
    if (value === undefined || rest.length > 0 || options.has(name)) {
      throw new Error(INVALID_OPTIONS);
    }
    options.set(name, value);
  }
  return options;
}

function readJwtOptions(
  options: ReadonlyMap<string, string>,
  context: Parameters<typeof readTokenSpec>[1],
): JwtOptions {
  const { readFile, logger } = context;
  const ttl = options.get("ttl") || DEFAULT_TTL;
  const ttlNs = parseGoDuration(ttl);
  const method = options.get("sign-method") ?? "";
  if (typeof ttlNs !== "number" || !isJwtMethod(method)) {
    const problem = typeof ttlNs !== "number" ? ttlNs.fault : "auth: invalid auth signature method";
    logger.error("problem loading JWT options", { error: problem });
    throw new Error(`${INVALID_OPTIONS}: ${problem}`);
  }
  const fileOf = (name: string, wanted: PemContent) => {
    const path = options.get(name);
    if (!path) return undefined;
    const bytes = readFile(path);
    // A secret is any bytes, and each of them counts.
    return isSecretMethod(method) ? bytes : pemOf(path, bytes, wanted);
  };
  const publicKey = fileOf("pub-key", "public key");
  const keys = readJwtKeys({ method, publicKey, privateKey: fileOf("priv-key", "private key") });
  const error = keyShortfall(keys.verifyingKey);
  // The member is still of use to clients with certificates, or without authentication.
  if (error !== undefined) logger.error("nobody can log in with this JWT key", { error });
  return { method, ttlMs: ttlNs / NS_PER_MS, ...keys };
}

function pemOf(path: string, bytes: Buffer, wanted: PemContent): Buffer {
  const decoded = decodePem(bytes, wanted);
  if (decoded.kind === "pem") return decoded.bytes;
  throw new Error(`${path} ${decoded.message}`);
}
