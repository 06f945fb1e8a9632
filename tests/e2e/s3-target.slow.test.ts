import { randomBytes, randomUUID } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { openTarget, type S3Options } from "@kvorum/backup";
import { scratchDirectory } from "@kvorum/base/testing";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { namesIn, testTarget } from "../../packages/backup/src/target/test-contract.ts";
import {
  type Certificates,
  makeCertificates,
  whyNoCertificates,
} from "../support/cluster-certificates.ts";
import { S3_ENV, type S3Server, startS3, whyNoS3 } from "../support/s3-server.ts";

const BYTES = Buffer.from("bytes");
const reason = whyNoS3() ?? whyNoCertificates();
if (reason !== undefined) console.log(`skipped: S3 as a backup target: ${reason}`);

describe.skipIf(reason !== undefined)("on a real S3 server", () => {
  let server: S3Server;
  let certificates: Certificates;
  beforeAll(async () => {
    for (const [name, value] of Object.entries(S3_ENV)) vi.stubEnv(name, value);
    certificates = makeCertificates(scratchDirectory("s3-certificates"));
    server = await startS3(certificates);
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    await server?.stop();
  });

  async function open(options: S3Options = {}, url = `s3://${server.bucket}/${randomUUID()}`) {
    const { endpoint } = server;
    const target = await openTarget(url, { endpoint, usesPathStyle: true, ...options });
    onTestFinished(() => target.close());
    return target;
  }

  testTarget(open);

  test("a large object and a listing of several pages arrive whole", async () => {
    const target = await open();
    const large = randomBytes(9 * 1024 * 1024);
    await target.create("large", large);
    expect(large.equals((await target.read("large"))!)).toBe(true);
    const names = Array.from({ length: 1005 }, (_, i) => `log/${1000 + i}`);
    for (let i = 0; i < names.length; i += 15) {
      await Promise.all(names.slice(i, i + 15).map((name) => target.create(name, BYTES)));
    }
    expect(await namesIn(target, { prefix: "log/" })).toEqual(names);
  });

  test("a missing bucket is a failure, not an empty archive", async () => {
    const target = await open({}, "s3://no-such-bucket/prefix");
    await expect(target.read("a")).rejects.toThrow("NoSuchBucket");
    await expect(namesIn(target, { prefix: "" })).rejects.toThrow("NoSuchBucket");
  });

  test("a wrong secret is reported, and not repeated", async () => {
    vi.stubEnv("AWS_SECRET_ACCESS_KEY", "hunter2");
    onTestFinished(() => void vi.stubEnv("AWS_SECRET_ACCESS_KEY", S3_ENV.AWS_SECRET_ACCESS_KEY));
    const written = (await open()).create("a", BYTES);
    await expect(written).rejects.toThrow(/^(?!.*hunter2).*SignatureDoesNotMatch/);
  });

  test("the target works again after an outage", async () => {
    const target = await open();
    server.setDown(true);
    await expect(target.create("a", BYTES)).rejects.toThrow("cannot write a");
    server.setDown(false);
    expect(await target.create("a", BYTES)).toBe("created");
  });

  test("a private CA is trusted only from the CA file, however that was saved", async () => {
    const endpoint = server.tlsEndpoint;
    await expect((await open({ endpoint })).create("a", BYTES)).rejects.toThrow("certificate");
    const caFile = `${certificates.ca}.txt`;
    const text = readFileSync(certificates.ca, "utf8").replaceAll("\n", "\r\n");
    writeFileSync(caFile, `\ufeff${text}`);
    expect(await (await open({ endpoint, caFile })).create("a", BYTES)).toBe("created");
  });
});
