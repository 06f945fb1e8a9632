import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { scratchDirectory } from "@kvorum/base/testing";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { openTarget } from "./open-target.ts";
import { namesIn } from "./test-contract.ts";

// Responses that a real server gives only rarely. s3-target.slow.test.ts has the usual ones.

const BYTES = Buffer.from("bytes");
const COMPLETE = "<IsTruncated>false</IsTruncated>";
const OBJECT = "<Contents><Key>prefix/a</Key><Size>3</Size></Contents>";

beforeEach(() => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "the-access-key");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "the-secret-key");
  for (const name of ["AWS_PROFILE", "AWS_REGION", "AWS_DEFAULT_REGION"])
    vi.stubEnv(name, undefined);
  const directory = scratchDirectory("aws");
  vi.stubEnv("AWS_CONFIG_FILE", join(directory, "config"));
  vi.stubEnv("AWS_SHARED_CREDENTIALS_FILE", join(directory, "credentials"));
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true");
});
afterEach(() => void vi.unstubAllEnvs());

async function targetOn(listener: RequestListener) {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const target = await openTarget("s3://bucket/prefix", { endpoint, usesPathStyle: true });
  onTestFinished(() => {
    target.close();
    server.close().closeAllConnections();
  });
  return target;
}

function refusal(status: number, code: string, message = ""): RequestListener {
  return (_, response) =>
    response
      .writeHead(status)
      .end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`);
}

test("a server that quotes the request doesn't get a credential into the error", async () => {
  const target = await targetOn((request, response) =>
    refusal(403, "AccessDenied", request.headers.authorization)(request, response),
  );
  const error = await target.create("a", BYTES).catch((caught) => caught);
  expect(error.message).toMatch(
    /^s3:\/\/bucket\/prefix: cannot write a: AccessDenied \(HTTP 403\)/,
  );
  expect(error.message).toContain("Credential=[hidden]/");
  expect(error.cause).toBeUndefined();
});

test("a conflict with a concurrent write is a failure, since that write may fail too", async () => {
  const target = await targetOn(refusal(409, "ConditionalRequestConflict"));
  await expect(target.create("a", BYTES)).rejects.toThrow("ConditionalRequestConflict");
});

test("without conditional writes, an object is still not overwritten", async () => {
  let puts = 0;
  const target = await targetOn((request, response) => {
    if (request.headers["if-none-match"]) return refusal(501, "NotImplemented")(request, response);
    if (request.method === "PUT") puts++;
    if (puts === 0) refusal(404, "NoSuchKey")(request, response);
    else response.end();
  });
  const results = [await target.create("a", BYTES), await target.create("a", BYTES)];
  expect([results, puts]).toEqual([["created", "exists"], 1]);
});

test("a listing asks for one level, and names its folders", async () => {
  const target = await targetOn((request, response) => {
    const folders = ["prefix/a/", "prefix/a/b/"].map(
      (name) => `<CommonPrefixes><Prefix>${name}</Prefix></CommonPrefixes>`,
    );
    const object = "<Contents><Key>prefix/a/c</Key><Size>3</Size></Contents>";
    const content = request.url!.includes("delimiter=%2F") ? folders.join("") + object : "";
    response.end(`<ListBucketResult>${COMPLETE}${content}</ListBucketResult>`);
  });
  const listed = [];
  for await (const each of target.list({ prefix: "a/" })) listed.push(each);
  expect(listed).toEqual([
    { name: "a/c", sizeBytes: 3 },
    { name: "a/b/", sizeBytes: 0 },
  ]);
});

describe.each(["first", "second"])("a listing fails if its %s page", (page) => {
  test.each([
    ["is empty", ""],
    ["is blank", " \n"],
    ["is only a declaration", '<?xml version="1.0" encoding="UTF-8"?>'],
    ["is plain text", "OK"],
    ["is a proxy's page", "<html><body>Please wait</body></html>"],
    ["is an error", "<Error><Code>InternalError</Code></Error>"],
    ["doesn't say that it is the last", `<ListBucketResult>${OBJECT}</ListBucketResult>`],
    ["names no next one", "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"],
    ["ends after the flag", `<ListBucketResult>${COMPLETE}`],
    ["ends after an object", `<ListBucketResult>${COMPLETE}${OBJECT}`],
    ["ends within a name", `<ListBucketResult>${COMPLETE}<Contents><Key>prefix/`],
    ["ends within a tag", `<ListBucketResult>${COMPLETE}${OBJECT}<Cont`],
  ])("%s", async (_, body) => {
    vi.stubEnv("AWS_MAX_ATTEMPTS", "1");
    const more = "<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>";
    const target = await targetOn((request, response) => {
      const isFaulty = page === "first" || request.url!.includes("continuation-token");
      response.end(isFaulty ? body : `<ListBucketResult>${more}${OBJECT}</ListBucketResult>`);
    });
    // A server that has never responded well may be the wrong one, so a retry need not help.
    const retry = page === "second" && { isTransient: true };
    const failure = { code: "UNAVAILABLE", ...retry };
    await expect(namesIn(target, { prefix: "" })).rejects.toMatchObject(failure);
  });
});

test("a body that stalls can be given up", async () => {
  const giveUp = new AbortController();
  const target = await targetOn((_, response) => {
    response.writeHead(200, { "Content-Length": 10 }).write("half");
    setTimeout(() => giveUp.abort(new Error("given up")), 100);
  });
  await expect(target.read("a", giveUp.signal)).rejects.toThrow("given up");
});

test.each<[string, RequestListener, number | undefined]>([
  ["has a length", (_, response) => response.writeHead(200, { "Content-Length": 7 }).end(), 7],
  ["has no length", (_, response) => response.end(BYTES), BYTES.length],
  ["is 404", refusal(404, "NoSuchKey"), undefined],
])("finds an object's size if the response to HEAD %s", async (_, listener, sizeBytes) => {
  expect(await (await targetOn(listener)).sizeOf("a")).toBe(sizeBytes);
});

test.each([
  [200, "Wed, 01 Mar 2006 12:00:00 GMT", 1_141_214_400_000],
  [404, "Wed, 01 Mar 2006 12:00:00 GMT", 1_141_214_400_000],
  [403, "Wed, 01 Mar 2006 12:00:00 GMT", 1_141_214_400_000],
  [404, "soon", undefined],
])("reads the clock from a response %i of %s", async (status, date, timeMs) => {
  const target = await targetOn((_, response) => response.writeHead(status, { date }).end());
  expect(await target.readClock()).toBe(timeMs);
});

test("an upload has the checksum that Object Lock requires", async () => {
  const sums: unknown[] = [];
  const target = await targetOn((request, response) => {
    sums.push(request.headers["content-md5"]);
    response.end();
  });
  await target.create("a", Buffer.from("abc"));
  // RFC 1321's digest of "abc".
  expect(sums).toEqual([Buffer.from("900150983cd24fb0d6963f7d28e17f72", "hex").toString("base64")]);
});

/** Refuses a request unless the scope of its signature holds `wanted()`. */
function requiring(wanted: () => string, refuse: RequestListener): RequestListener {
  return (request, response) =>
    request.headers.authorization!.includes(wanted()) ? response.end() : refuse(request, response);
}

test.each([
  [400, "ExpiredToken", "AWS_SHARED_CREDENTIALS_FILE"],
  [403, "InvalidAccessKeyId", "AWS_CONFIG_FILE"],
])("after %i %s, the renewed key in %s is used", async (status, code, variable) => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", undefined);
  const issue = (key: string) => {
    const profile = `[default]\naws_access_key_id = ${key}\naws_secret_access_key = secret\n`;
    writeFileSync(process.env[variable]!, profile);
  };
  let valid = "FIRST";
  const target = await targetOn(requiring(() => `=${valid}/`, refusal(status, code)));
  await expect(target.create("a", BYTES)).rejects.toThrow("no credentials");
  issue("FIRST");
  expect(await target.create("a", BYTES)).toBe("created");
  valid = "SECOND";
  await expect(target.create("b", BYTES)).rejects.toThrow(code);
  issue("SECOND");
  const results = await Promise.all([target.create("b", BYTES), target.create("c", BYTES)]);
  expect(results).toEqual(["created", "created"]);
});

test("a search for credentials that hangs can be given up", async () => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", undefined);
  const giveUp = new AbortController();
  const waiting = new Set<unknown>();
  const service = createServer((_, response) => {
    waiting.add(response.once("close", () => waiting.delete(response)));
    giveUp.abort(new Error("given up"));
  }).listen(0, "127.0.0.1");
  await once(service, "listening");
  onTestFinished(() => service.close().closeAllConnections());
  const { port } = service.address() as AddressInfo;
  vi.stubEnv("AWS_ENDPOINT_URL_STS", `http://127.0.0.1:${port}`);
  const role = "role_arn = arn:aws:iam::1:role/backup\nsource_profile = own";
  const own = "aws_access_key_id = key\naws_secret_access_key = secret";
  writeFileSync(process.env.AWS_CONFIG_FILE!, `[default]\n${role}\n[profile own]\n${own}\n`);
  const target = await targetOn(refusal(500, "NotReached"));
  await expect(target.read("a", giveUp.signal)).rejects.toThrow("given up");
  // The SDK's own timeout would end the call too, after a minute and with a closed connection.
  await sleep(100);
  expect(waiting.size).toBe(1);
});

const WRONG_REGION = refusal(400, "AuthorizationHeaderMalformed", "wrong region");

test.each([
  ["of-default", {}],
  ["of-other", { AWS_PROFILE: "other" }],
  ["of-variable", { AWS_DEFAULT_REGION: "of-variable" }],
  ["first", { AWS_REGION: "first", AWS_DEFAULT_REGION: "second" }],
  // The profile is meant for AWS, and this server has no region of its own.
  ["us-east-1", {}],
])("signs for the region %s with %j", async (region, variables) => {
  const other = "region = of-other\naws_access_key_id = key\naws_secret_access_key = secret";
  const config = `[default]\nregion = of-default\n[profile other]\n${other}\n`;
  writeFileSync(process.env.AWS_CONFIG_FILE!, config);
  if ("AWS_PROFILE" in variables) vi.stubEnv("AWS_ACCESS_KEY_ID", undefined);
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  const target = await targetOn(requiring(() => `/${region}/s3/`, WRONG_REGION));
  expect(await target.create("a", BYTES)).toBe("created");
});

test.each([
  [WRONG_REGION, "check --backup-s3-region"],
  [refusal(403, "InvalidObjectState"), "archive storage class"],
])("a refusal comes with its remedy (%#)", async (listener, remedy) => {
  await expect((await targetOn(listener)).read("a")).rejects.toThrow(remedy);
});

test.each([
  [403, "InvalidObjectState", "UNREADABLE", "UNAVAILABLE"],
  [403, "AccessDenied", "UNREADABLE", "UNAVAILABLE"],
  [400, "KMS.DisabledException", "UNREADABLE", "UNAVAILABLE"],
  [400, "KMS.UnavailableException", "UNAVAILABLE", "UNAVAILABLE"],
  [400, "ExpiredToken", "UNAVAILABLE", "UNAVAILABLE"],
  [403, "QuotaExceeded", "UNAVAILABLE", "FULL"],
  [507, "InsufficientStorage", "UNAVAILABLE", "FULL"],
])("%i %s makes a read %s and a write %s", async (status, name, ofRead, ofWrite) => {
  const target = await targetOn(refusal(status, name));
  await expect(target.read("a")).rejects.toMatchObject({ code: ofRead });
  await expect(target.create("a", BYTES)).rejects.toMatchObject({ code: ofWrite });
});

test.each([
  [{ endpoint: "minio:9000" }, '"minio:9000" is not like https://HOST:PORT'],
  [{ endpoint: "https://key:hunter2@minio" }, /^(?!.*hunter2).*must not hold credentials/],
  [{ caFile: "no-such.pem" }, "--backup-s3-ca-file no-such.pem: ENOENT"],
])("%j is refused at once", async (options, message) => {
  await expect(openTarget("s3://bucket", options)).rejects.toThrow(message);
});

const cutBody: RequestListener = (_, response) => {
  response.writeHead(200, { "content-length": 100 }).write("<List", () => response.destroy());
};

test.each([
  ["a body that is cut short", true, cutBody],
  ["a reset", true, ((request) => request.socket.resetAndDestroy()) satisfies RequestListener],
  ["503", true, refusal(503, "SlowDown")],
  ["a proxy's 502", true, refusal(502, "")],
  ["429", true, refusal(429, "TooManyRequests")],
  ["a timeout's 400", true, refusal(400, "RequestTimeout")],
  ["a wrong key", false, refusal(403, "InvalidAccessKeyId")],
  ["a wrong bucket", false, refusal(404, "NoSuchBucket")],
])("after %s, a reader's retry may help: %s", async (_, isTransient, listener) => {
  vi.stubEnv("AWS_MAX_ATTEMPTS", "1");
  const target = await targetOn(listener);
  await expect(target.read("a")).rejects.toMatchObject({ isTransient });
  const listing = target.list({ prefix: "" })[Symbol.asyncIterator]();
  await expect(listing.next()).rejects.toMatchObject({ isTransient });
});
