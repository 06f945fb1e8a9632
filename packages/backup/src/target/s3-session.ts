import { readFile } from "node:fs/promises";
import { Agent } from "node:https";
import type { Socket } from "node:net";
import { S3Client, type S3ClientConfig, type S3ServiceException } from "@aws-sdk/client-s3";
import { decodePem, messageOf, systemCode } from "@kvorum/base";
import {
  asTrustAnchors,
  checkServerName,
  explainUntrusted,
  limitDial,
  nodeClock,
  systemTrustContext,
} from "@kvorum/base/node";
import {
  loadConfig,
  NODE_REGION_CONFIG_FILE_OPTIONS,
  NODE_REGION_CONFIG_OPTIONS,
} from "@smithy/core/config";
import type { S3Options } from "./target.ts";
import { TargetError } from "./target-error.ts";

const CONNECT_TIMEOUT_MS = 5_000;
/** Source: TLSHandshakeTimeout of Go's default transport. */
const HANDSHAKE_TIMEOUT_MS = 10_000;
/** The limit for one call, including the SDK's retries. An object of 8 MB then needs 1 Mbit/s. */
const CALL_TIMEOUT_MS = 60_000;
/** Compatible servers rarely have regions, but a signature needs one. */
const DEFAULT_REGION = "us-east-1";
/** The SDK's release is pinned, so its warning about later releases doesn't concern the user. */
const NO_VERSION_WARNING = "AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED";

export type S3Call<Result> = (client: S3Client, abortSignal: AbortSignal) => Promise<Result>;

/** What a call does. An error's message puts it after "cannot". */
type Action = "list" | `${"read" | "write" | "find" | "remove"} ${string}`;

interface Bucket {
  readonly url: string;
  readonly bucket: string;
}

/**
 * Makes the calls to one bucket. It adds a deadline, renews credentials, and keeps secrets out of
 * errors.
 */
export class S3Session {
  readonly #bucket: Bucket;
  #config: S3ClientConfig;
  #client: S3Client;
  /**
   * Whether a custom endpoint got its region from AWS_DEFAULT_REGION or an AWS profile. Such a
   * region may be meant for AWS, and not for this server.
   */
  #isRegionGuessed: boolean;
  /**
   * Until a call has succeeded, an unreachable server counts as a wrong endpoint, and is not
   * retried.
   */
  #hasConnected = false;

  /** @throws TargetError "INVALID" */
  static async open(bucket: Bucket, options: S3Options): Promise<S3Session> {
    const { endpoint, caFile } = options;
    if (endpoint !== undefined) checkEndpoint(endpoint);
    if (caFile !== undefined) requireTls(endpoint);
    const httpsAgent = agentFor(caFile === undefined ? undefined : await readAuthorities(caFile));
    const named = options.region ?? (process.env.AWS_REGION || undefined);
    const found = named ?? (process.env.AWS_DEFAULT_REGION || (await regionOfProfile()));
    // Without a region the SDK asks EC2's metadata service, which knows nothing of other servers.
    const region = found || (endpoint === undefined ? undefined : DEFAULT_REGION);
    process.env[NO_VERSION_WARNING] ??= "true";
    const config = {
      ...(endpoint === undefined ? { followRegionRedirects: true } : { endpoint }),
      ...(region !== undefined && { region }),
      forcePathStyle: options.usesPathStyle ?? false,
      // Several compatible servers reject the SDK's default checksums. Objects carry their own.
      requestChecksumCalculation: "WHEN_REQUIRED",
      responseChecksumValidation: "WHEN_REQUIRED",
      // "Expect: 100-continue" would cost a round trip for each large object.
      expectContinueHeader: false,
      requestHandler: { connectionTimeout: CONNECT_TIMEOUT_MS, httpsAgent },
      // The SDK passes this to its credential providers, which otherwise read each file only once.
      ignoreCache: true,
    } as const;
    const isRegionGuessed = endpoint !== undefined && !named && region !== DEFAULT_REGION;
    return new S3Session(bucket, config, isRegionGuessed);
  }

  private constructor(bucket: Bucket, config: S3ClientConfig, isRegionGuessed: boolean) {
    this.#bucket = bucket;
    this.#client = new S3Client(config);
    // Later clients share this one's connections, so replacing a client aborts no call in flight.
    this.#config = { ...config, requestHandler: this.#client.config.requestHandler };
    this.#isRegionGuessed = isRegionGuessed;
  }

  /**
   * Runs a job with a deadline. The SDK's own timeouts end when the response's headers arrive, and
   * its abort signal doesn't end the search for credentials. This deadline covers both.
   * @throws TargetError, or the signal's reason
   */
  async call<Result>(
    what: Action,
    signal: AbortSignal | undefined,
    job: S3Call<Result>,
  ): Promise<Result> {
    signal?.throwIfAborted();
    const call = new AbortController();
    const aborted = new Promise<never>((_, reject) =>
      call.signal.addEventListener("abort", reject),
    );
    const abort = (): void => call.abort();
    const timer = nodeClock.after(CALL_TIMEOUT_MS, () => {
      // The client is replaced, because the old one would wait for the same hung credential search.
      this.#client = new S3Client(this.#config);
      abort();
    });
    signal?.addEventListener("abort", abort);
    try {
      const result = await Promise.race([this.#attempt(what, job, call.signal), aborted]);
      this.#hasConnected = true;
      return result;
    } catch (error) {
      signal?.throwIfAborted();
      if (!call.signal.aborted) throw error;
      const why = `no answer within ${CALL_TIMEOUT_MS / 1000} s`;
      throw this.#failure(what, why, { code: "UNAVAILABLE", isTransient: true });
    } finally {
      timer.clear();
      signal?.removeEventListener("abort", abort);
    }
  }

  close(): void {
    this.#client.destroy();
  }

  /** Runs the job, and retries it once if other credentials or another region may help. */
  async #attempt<Result>(what: Action, job: S3Call<Result>, signal: AbortSignal): Promise<Result> {
    const used = this.#client;
    let refusal: unknown;
    try {
      return await job(used, signal);
    } catch (error) {
      refusal = error;
    }
    if (this.#isRegionGuessed && isWrongRegion(refusal)) {
      const config = { ...this.#config, region: DEFAULT_REGION };
      const client = new S3Client(config);
      const result = await job(client, signal).catch(async (error: unknown) => {
        throw await this.#explain(what, isWrongRegion(error) ? refusal : error, client);
      });
      [this.#config, this.#client, this.#isRegionGuessed] = [config, client, false];
      return result;
    }
    const client = mayBeCredentials(refusal) ? await this.#renew(used) : undefined;
    if (client === undefined) throw await this.#explain(what, refusal, used);
    return job(client, signal).catch(async (error: unknown) => {
      throw await this.#explain(what, error, client);
    });
  }

  /**
   * Reloads the credentials. A client caches those without an expiry forever, but an agent may have
   * renewed them in a file.
   * @returns a client whose credentials differ from those of `used`; undefined if they are
   *   unchanged
   */
  async #renew(used: S3Client): Promise<S3Client | undefined> {
    if (this.#client !== used) return this.#client;
    const client = new S3Client(this.#config);
    const [before, now] = await Promise.all([secretsOf(used), secretsOf(client)]);
    if (now.length === 0 || now.join() === before.join()) return undefined;
    this.#client = client;
    return client;
  }

  /**
   * Converts an SDK error to a TargetError. It sets no `cause`, because the SDK's errors hold the
   * access key and the signed request.
   */
  async #explain(what: Action, error: unknown, client: S3Client): Promise<TargetError> {
    const status = statusOf(error);
    const name = nameOf(error);
    let text = messageOf(error) || (systemCode(error) ?? name);
    if (status !== undefined) {
      // A server may quote the request, so secrets are removed from its message.
      for (const secret of await secretsOf(client)) text = text.replaceAll(secret, "[hidden]");
      text = `${name} (HTTP ${status}): ${text.replaceAll(/\p{Cc}+/gu, " ").slice(0, 300)}`;
    }
    if (name === "CredentialsProviderError") {
      text = "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or attach a role";
    } else if (text === "Region is missing") {
      text = "no region: set --backup-s3-region or AWS_REGION";
    } else if (systemCode(error) === "ENOTFOUND" && text.includes(`${this.#bucket.bucket}.`)) {
      text += "; a compatible server may need --backup-s3-path-style";
    } else if (isWrongRegion(error)) {
      text += "; check --backup-s3-region";
    } else if (name === "InvalidObjectState") {
      text += "; it is in an archive storage class: restore it in S3 first";
    }
    const isTransient = this.#isTransient(error);
    return this.#failure(what, text, { code: codeOf(what, error), isTransient });
  }

  /** Whether a retry may succeed. A wrong name, key or certificate must fail at once. */
  #isTransient(error: unknown): boolean {
    const status = statusOf(error);
    // No response came, or its body could not be parsed, in which case the status says success.
    if (status === undefined || status < 300) {
      return this.#hasConnected || /^(ECONNRESET|EPIPE|EAI_AGAIN)$/.test(systemCode(error) ?? "");
    }
    const isBusy = /Throttl|SlowDown|Unavailable|Internal|Timeout/.test(nameOf(error));
    return isBusy || status === 408 || status === 429 || (status >= 500 && status !== 501);
  }

  #failure(
    what: Action,
    why: string,
    { code, isTransient }: Pick<TargetError, "code" | "isTransient">,
  ): TargetError {
    return new TargetError(code, `${this.#bucket.url}: cannot ${what}: ${why}`, { isTransient });
  }
}

export function statusOf(error: unknown): number | undefined {
  return (error as Partial<S3ServiceException> | undefined)?.$metadata?.httpStatusCode;
}

function nameOf(error: unknown): string {
  return error instanceof Error ? error.name : "";
}

function codeOf(what: Action, error: unknown): TargetError["code"] {
  const name = nameOf(error);
  if (what.startsWith("read ") && /^(InvalidObjectState$|AccessDenied$|KMS\.)/.test(name)) {
    // KMS also has transient errors, whose names have the same prefix.
    const isPassing = /Throttl|Unavailable|Internal|Timeout/.test(name);
    return isPassing ? "UNAVAILABLE" : "UNREADABLE";
  }
  const isFull = statusOf(error) === 507 || /QuotaExceeded|StorageFull/.test(name);
  return isFull && what.startsWith("write ") ? "FULL" : "UNAVAILABLE";
}

/**
 * Whether stale credentials may be the cause. Servers name that error in many ways, so the HTTP
 * status decides.
 */
function mayBeCredentials(error: unknown): boolean {
  return [400, 401, 403].includes(statusOf(error) ?? 0) && nameOf(error) !== "InvalidObjectState";
}

function isWrongRegion(error: unknown): boolean {
  return /^(AuthorizationHeaderMalformed|InvalidRegion)/.test(nameOf(error));
}

/**
 * The client's secrets. The list is empty if they can't be loaded, as while their file is being
 * rewritten. That error is dropped, so that the call's own is reported.
 */
function secretsOf(client: S3Client): Promise<string[]> {
  return client.config.credentials().then(
    ({ sessionToken = "", secretAccessKey, accessKeyId }) =>
      [sessionToken, secretAccessKey, accessKeyId].filter((secret) => secret !== ""),
    () => [],
  );
}

/** The region in AWS's config or credentials file; empty if there is none. */
function regionOfProfile(): Promise<string> {
  const selectors = { environmentVariableSelector: () => undefined, default: "" };
  return loadConfig(
    { ...NODE_REGION_CONFIG_OPTIONS, ...selectors },
    NODE_REGION_CONFIG_FILE_OPTIONS,
  )();
}

/** An agent like the SDK's own, but with a deadline for the handshake. */
function agentFor(ca: Buffer | undefined): Agent {
  // With a CA file, certificates are checked even under NODE_TLS_REJECT_UNAUTHORIZED=0.
  const trust = ca ? { ca, rejectUnauthorized: true } : { secureContext: systemTrustContext() };
  const agent = new Agent({
    keepAlive: true,
    maxSockets: 50,
    checkServerIdentity: checkServerName,
    ...trust,
  });
  const connect = agent.createConnection.bind(agent);
  agent.createConnection = (options, callback) => {
    const socket = connect(options, callback) as Socket;
    explainUntrusted(socket, "give its CA with --backup-s3-ca-file");
    limitDial(socket, {
      clock: nodeClock,
      // The SDK retries after this code.
      errorOf: (what) =>
        Object.assign(new Error(`dial ${options.host}: ${what}`), { code: "ETIMEDOUT" }),
      connectMs: CONNECT_TIMEOUT_MS,
      handshakeMs: HANDSHAKE_TIMEOUT_MS,
    });
    return socket;
  };
  return agent;
}

function checkEndpoint(endpoint: string): void {
  if (/[@?]/.test(endpoint)) {
    const remedy = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead";
    const message = `--backup-s3-endpoint must not hold credentials or a query: ${remedy}`;
    throw new TargetError("INVALID", message);
  }
  if (/^https?:\/\/[^/]/i.test(endpoint) && URL.canParse(endpoint)) return;
  const message = `--backup-s3-endpoint ${JSON.stringify(endpoint)} is not like https://HOST:PORT`;
  throw new TargetError("INVALID", message);
}

/** Refuses an http:// endpoint. If none is given, the SDK takes it from these variables. */
function requireTls(endpoint: string | undefined): void {
  const { AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL } = process.env;
  if (!/^http:/i.test(endpoint || AWS_ENDPOINT_URL_S3 || AWS_ENDPOINT_URL || "")) return;
  const problem = "--backup-s3-ca-file would have no effect on an http:// endpoint";
  throw new TargetError("INVALID", `${problem}: give --backup-s3-endpoint with https://`);
}

async function readAuthorities(path: string): Promise<Buffer> {
  try {
    const decoded = decodePem(await readFile(path), "certificate");
    if (decoded.kind !== "pem") throw new Error(decoded.message);
    return asTrustAnchors(decoded.bytes, (problem) => {
      throw new Error(problem);
    });
  } catch (cause) {
    throw new TargetError("INVALID", `--backup-s3-ca-file ${path}: ${messageOf(cause)}`, { cause });
  }
}
