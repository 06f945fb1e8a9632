import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { openTarget } from "./open-target.js";
import { namesIn } from "./test-contract.js";

// Answers that a real server gives only rarely. tests/e2e/s3-target.test.ts has the usual ones.

const BYTES = Buffer.from("bytes");

beforeEach(() => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "the-access-key");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "the-secret-key");
  vi.stubEnv("AWS_PROFILE", undefined);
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

test("a listing that breaks off is a failure", async () => {
  const target = await targetOn((_, response) =>
    response.end("<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"),
  );
  await expect(namesIn(target, { prefix: "" })).rejects.toThrow("incomplete");
});

test("a body that stalls can be given up", async () => {
  const giveUp = new AbortController();
  const target = await targetOn((_, response) => {
    response.writeHead(200, { "Content-Length": 10 }).write("half");
    setTimeout(() => giveUp.abort(new Error("given up")), 100);
  });
  await expect(target.read("a", giveUp.signal)).rejects.toThrow("given up");
});

test.each([
  [{ endpoint: "minio:9000" }, '"minio:9000" is not like https://HOST:PORT'],
  [{ endpoint: "https://key:hunter2@minio" }, /^(?!.*hunter2).*must not hold credentials/],
  [{ caFile: "no-such.pem" }, "--backup-s3-ca-file no-such.pem: ENOENT"],
])("%j is refused at once", async (options, message) => {
  await expect(openTarget("s3://bucket", options)).rejects.toThrow(message);
});
