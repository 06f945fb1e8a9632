import { readFile } from "node:fs/promises";
import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  type S3ClientConfig,
  S3ServiceException,
} from "@aws-sdk/client-s3";
import { decodePem, messageOf, systemCode } from "@kvorum/base";
import { asTrustAnchors, nodeClock } from "@kvorum/base/node";
import type { BackupUrl } from "./backup-url.js";
import type { ListedObject, ListOptions, S3Options, Target } from "./target.js";
import { TargetError } from "./target-error.js";

type S3Url = Extract<BackupUrl, { kind: "s3" }>;

const CONNECT_TIMEOUT_MS = 5_000;
/** For one call with the SDK's retries: an object of 8 MB then needs 1 Mbit/s. */
const CALL_TIMEOUT_MS = 60_000;
/** The SDK's release is pinned, so its warning about later releases doesn't concern the user. */
const NO_VERSION_WARNING = "AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED";

/** @throws TargetError "INVALID" */
export async function openS3Target(url: S3Url, options: S3Options): Promise<Target> {
  const { endpoint, caFile } = options;
  if (endpoint !== undefined) checkEndpoint(endpoint);
  const ca = caFile === undefined ? undefined : await readAuthorities(caFile);
  // Compatible servers rarely have regions, but a signature needs one.
  const fallback = endpoint === undefined ? undefined : process.env.AWS_REGION || "us-east-1";
  const region = options.region ?? fallback;
  const config: S3ClientConfig = {
    ...(endpoint === undefined ? { followRegionRedirects: true } : { endpoint }),
    ...(region !== undefined && { region }),
    forcePathStyle: options.usesPathStyle ?? false,
    // Several compatible servers reject the SDK's default checksums. Objects carry their own.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    // It would cost a round trip for each large object.
    expectContinueHeader: false,
    requestHandler: { connectionTimeout: CONNECT_TIMEOUT_MS, httpsAgent: ca ? { ca } : {} },
  };
  process.env[NO_VERSION_WARNING] ??= "true";
  return new S3Target(url, new S3Client(config));
}

/** A prefix in a bucket of S3 or a compatible server. */
class S3Target implements Target {
  readonly url: string;
  readonly #bucket: string;
  readonly #prefix: string;
  readonly #client: S3Client;
  /** False once the server has said that it has no conditional writes. */
  #hasConditions = true;

  constructor({ url, bucket, prefix }: S3Url, client: S3Client) {
    this.url = url;
    this.#bucket = bucket;
    this.#prefix = prefix;
    this.#client = client;
  }

  async create(
    name: string,
    bytes: Uint8Array,
    signal?: AbortSignal,
  ): Promise<"created" | "exists"> {
    if (!this.#hasConditions && (await this.read(name, signal)) !== undefined) return "exists";
    const condition = this.#hasConditions ? { IfNoneMatch: "*" } : {};
    const put = new PutObjectCommand({ ...this.#objectOf(name), Body: bytes, ...condition });
    const result = await this.#call(`write ${name}`, signal, async (abortSignal) => {
      try {
        await this.#client.send(put, { abortSignal });
        return "created";
      } catch (error) {
        // A 409 is a concurrent write that may still fail, so it doesn't mean that the object exists.
        if (statusOf(error) === 412) return "exists";
        if (statusOf(error) === 501 && "IfNoneMatch" in condition) return "unsupported";
        throw error;
      }
    });
    if (result !== "unsupported") return result;
    this.#hasConditions = false;
    return this.create(name, bytes, signal);
  }

  read(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#call(`read ${name}`, signal, async (abortSignal) => {
      try {
        const get = new GetObjectCommand(this.#objectOf(name));
        const { Body } = await this.#client.send(get, { abortSignal });
        return (await Body?.transformToByteArray()) ?? new Uint8Array();
      } catch (error) {
        // By name, since a missing bucket has the same status.
        if (error instanceof S3ServiceException && error.name === "NoSuchKey") return undefined;
        throw error;
      }
    });
  }

  async *list({ prefix, after, signal }: ListOptions): AsyncGenerator<ListedObject> {
    const start = after ? { StartAfter: this.#prefix + after } : {};
    const query = { Bucket: this.#bucket, Prefix: this.#prefix + prefix, ...start };
    for (let token: string | undefined; ; ) {
      const command = new ListObjectsV2Command({ ...query, ContinuationToken: token });
      const page = await this.#call("list", signal, (abortSignal) =>
        this.#client.send(command, { abortSignal }),
      );
      for (const { Key = "", Size = 0 } of page.Contents ?? []) {
        // Consoles and some servers show a folder as an empty object.
        if (!Key.endsWith("/")) yield { name: Key.slice(this.#prefix.length), sizeBytes: Size };
      }
      if (!page.IsTruncated) return;
      token = page.NextContinuationToken;
      if (!token) throw new TargetError("UNAVAILABLE", `${this.url}: the listing is incomplete`);
    }
  }

  async remove(name: string, signal?: AbortSignal): Promise<void> {
    const command = new DeleteObjectCommand(this.#objectOf(name));
    await this.#call(`remove ${name}`, signal, (abortSignal) =>
      this.#client.send(command, { abortSignal }),
    );
  }

  close(): void {
    this.#client.destroy();
  }

  #objectOf(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  /** The SDK's own timeouts end with the response's headers. This one covers the body, too. */
  async #call<Result>(
    what: string,
    signal: AbortSignal | undefined,
    job: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    signal?.throwIfAborted();
    const call = new AbortController();
    const abort = (): void => call.abort();
    const timer = nodeClock.after(CALL_TIMEOUT_MS, abort);
    signal?.addEventListener("abort", abort);
    try {
      return await job(call.signal);
    } catch (error) {
      signal?.throwIfAborted();
      const why = call.signal.aborted
        ? `no answer within ${CALL_TIMEOUT_MS / 1000} s`
        : await this.#explain(error);
      // Without a cause: the SDK's errors hold the access key and the signed request.
      throw new TargetError("UNAVAILABLE", `${this.url}: cannot ${what}: ${why}`);
    } finally {
      timer.clear();
      signal?.removeEventListener("abort", abort);
    }
  }

  async #explain(error: unknown): Promise<string> {
    const status = statusOf(error);
    const name = error instanceof Error ? error.name : "";
    let text = messageOf(error) || (systemCode(error) ?? name);
    if (name === "CredentialsProviderError") {
      return "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or attach a role";
    }
    if (text === "Region is missing") return "no region: set --backup-s3-region or AWS_REGION";
    if (systemCode(error) === "ENOTFOUND" && text.includes(`${this.#bucket}.`)) {
      return `${text}; a compatible server may need --backup-s3-path-style`;
    }
    if (status === undefined) return text;
    // A server may quote the request. It has answered, so the credentials are loaded.
    const { accessKeyId, secretAccessKey, sessionToken } = await this.#client.config.credentials();
    for (const secret of [sessionToken, secretAccessKey, accessKeyId]) {
      if (secret) text = text.replaceAll(secret, "[hidden]");
    }
    return `${name} (HTTP ${status}): ${text.replaceAll(/\p{Cc}+/gu, " ").slice(0, 300)}`;
  }
}

function statusOf(error: unknown): number | undefined {
  return (error as Partial<S3ServiceException> | undefined)?.$metadata?.httpStatusCode;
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
