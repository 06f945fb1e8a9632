import { createHash, getFips } from "node:crypto";
import {
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3ServiceException,
} from "@aws-sdk/client-s3";
import type { BackupUrl } from "./backup-url.ts";
import { S3Session, statusOf } from "./s3-session.ts";
import type { ListedObject, ListOptions, S3Options, Target } from "./target.ts";
import { TargetError } from "./target-error.ts";

type S3Url = Extract<BackupUrl, { kind: "s3" }>;

/** @throws TargetError "INVALID" */
export async function openS3Target(url: S3Url, options: S3Options): Promise<Target> {
  return new S3Target(url, await S3Session.open(url, options));
}

/** A prefix in a bucket of S3 or a compatible server. */
class S3Target implements Target {
  readonly url: string;
  readonly #bucket: string;
  readonly #prefix: string;
  readonly #session: S3Session;
  /** False once the server has said that it has no conditional writes. */
  #hasConditions = true;
  /**
   * The last object written. `readClock` requests it, because requests for a missing object would
   * raise the bucket's error metrics.
   */
  #lastName = "clock";

  constructor({ url, bucket, prefix }: S3Url, session: S3Session) {
    this.url = url;
    this.#bucket = bucket;
    this.#prefix = prefix;
    this.#session = session;
  }

  async create(
    name: string,
    bytes: Uint8Array,
    signal?: AbortSignal,
  ): Promise<"created" | "exists"> {
    this.#lastName = name;
    if (!this.#hasConditions && (await this.read(name, signal)) !== undefined) return "exists";
    const condition = this.#hasConditions ? { IfNoneMatch: "*" } : {};
    const object = { ...this.#objectOf(name), Body: bytes, ...checksumOf(bytes) };
    const put = new PutObjectCommand({ ...object, ...condition });
    const result = await this.#session.call(
      `write ${name}`,
      signal,
      async (client, abortSignal) => {
        try {
          await client.send(put, { abortSignal });
          return "created";
        } catch (error) {
          // Only 412 means that the object exists. A 409 reports a concurrent write, which may
          // still fail.
          if (statusOf(error) === 412) return "exists";
          if (statusOf(error) === 501 && "IfNoneMatch" in condition) return "unsupported";
          throw error;
        }
      },
    );
    if (result !== "unsupported") return result;
    this.#hasConditions = false;
    return this.create(name, bytes, signal);
  }

  read(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#session.call(`read ${name}`, signal, async (client, abortSignal) => {
      try {
        const get = new GetObjectCommand(this.#objectOf(name));
        const { Body } = await client.send(get, { abortSignal });
        return (await Body?.transformToByteArray()) ?? new Uint8Array();
      } catch (error) {
        // The error's name decides, since a missing bucket has the same HTTP status.
        if (error instanceof S3ServiceException && error.name === "NoSuchKey") return undefined;
        throw error;
      }
    });
  }

  async sizeOf(name: string, signal?: AbortSignal): Promise<number | undefined> {
    const command = new HeadObjectCommand(this.#objectOf(name));
    const head = await this.#session.call(`find ${name}`, signal, (client, abortSignal) =>
      client.send(command, { abortSignal }).catch((error: unknown) => {
        const status = statusOf(error);
        if (status === undefined) throw error;
        return status === 404 ? undefined : { ContentLength: undefined };
      }),
    );
    if (head === undefined) return undefined;
    // A response to HEAD may lack the length, and a refused HEAD has no body that says why. In both
    // cases a GET follows.
    return head.ContentLength ?? (await this.read(name, signal))?.length;
  }

  async *list({ prefix, signal }: ListOptions): AsyncGenerator<ListedObject> {
    const query = { Bucket: this.#bucket, Prefix: this.#prefix + prefix, Delimiter: "/" };
    for (let token: string | undefined; ;) {
      const command = new ListObjectsV2Command({ ...query, ContinuationToken: token });
      const page = await this.#session.call("list", signal, (client, abortSignal) =>
        client.send(command, { abortSignal }),
      );
      for (const { Key = "", Size = 0 } of page.Contents ?? []) {
        // Consoles and some servers show a folder as an empty object.
        if (!Key.endsWith("/")) yield { name: Key.slice(this.#prefix.length), sizeBytes: Size };
      }
      for (const { Prefix = "" } of page.CommonPrefixes ?? []) {
        // A folder that is listed as its own child would cause endless recursion.
        if (Prefix.length <= query.Prefix.length) continue;
        yield { name: Prefix.slice(this.#prefix.length), sizeBytes: 0 };
      }
      // Only an explicit false ends the listing. S3 may send status 200 with any body, and the SDK
      // reads an empty body as an empty page.
      if (page.IsTruncated === false) return;
      if (!page.NextContinuationToken || page.NextContinuationToken === token) {
        const message = `${this.url}: the listing is incomplete`;
        throw new TargetError("UNAVAILABLE", message, { isTransient: true });
      }
      token = page.NextContinuationToken;
    }
  }

  async remove(name: string, signal?: AbortSignal): Promise<void> {
    const command = new DeleteObjectCommand(this.#objectOf(name));
    await this.#session.call(`remove ${name}`, signal, (client, abortSignal) =>
      client.send(command, { abortSignal }),
    );
  }

  /** Reads the Date header of a response. Even an error has one, so the object need not exist. */
  async readClock(signal?: AbortSignal): Promise<number | undefined> {
    const command = new HeadObjectCommand(this.#objectOf(this.#lastName));
    let date: string | undefined;
    command.middlewareStack.add(
      (next) => async (request) => {
        const result = await next(request);
        date = (result.response as S3ServiceException["$response"])?.headers.date;
        return result;
      },
      // This is the innermost middleware, so it sees the response before the SDK throws for an
      // error.
      { step: "deserialize", priority: "low" },
    );
    await this.#session.call("find the time", signal, (client, abortSignal) =>
      client.send(command, { abortSignal }).catch((error: unknown) => {
        if (statusOf(error) === undefined) throw error;
      }),
    );
    return Date.parse(date ?? "") || undefined;
  }

  close(): void {
    this.#session.close();
  }

  #objectOf(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }
}

/**
 * A bucket with Object Lock refuses an upload without a checksum. Every server knows Content-MD5,
 * but OpenSSL has no MD5 in FIPS mode.
 */
function checksumOf(bytes: Uint8Array): { ContentMD5: string } | { ChecksumSHA256: string } {
  const digest = (algorithm: string) => createHash(algorithm).update(bytes).digest("base64");
  return getFips() ? { ChecksumSHA256: digest("sha256") } : { ContentMD5: digest("md5") };
}
