import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseBackupUrl } from "./backup-url.ts";
import { TargetError } from "./target-error.ts";

test.each([
  ["file:///var/backups/", { url: "file:///var/backups", directory: "/var/backups" }],
  ["file:/var/backups", { directory: "/var/backups" }],
  ["file://localhost/var/backups", { directory: "/var/backups" }],
  [" FILE:///my backups/a@b\r\n", { directory: "/my backups/a@b" }],
  ["file:///my%20backups", { directory: "/my backups" }],
  ["s3://bucket", { url: "s3://bucket", bucket: "bucket", prefix: "" }],
  ["s3://bucket//prod/eu/", { url: "s3://bucket/prod/eu", prefix: "prod/eu/" }],
  ["s3://bucket/a%20b@c", { prefix: "a%20b@c/" }],
])("%j is read", (text, expected) => {
  expect(parseBackupUrl(text)).toMatchObject(expected);
});

test.each([
  ["", "use file:///DIR or s3://BUCKET/PREFIX"],
  ["/var/backups", "use file:///var/backups"],
  ["file://var/backups", "three slashes"],
  ["file:backups", "three slashes"],
  ["file:///", "three slashes"],
  ["file:///100%", '"%25"'],
  ["gs://bucket", "is not supported"],
  ["https://s3.example/bucket", "--backup-s3-endpoint"],
  ["s3://minio:9000/bucket", "--backup-s3-endpoint"],
  ["s3:///prefix", "bucket name"],
  ["s3://bucket/../other", '".."'],
])("%j is refused with the remedy", (text, remedy) => {
  expect(() => parseBackupUrl(text)).toThrow(remedy);
});

test.each([
  "s3://KEY:hunter2@bucket/prefix",
  "s3://KEY:a/hunter2@bucket",
  "https://KEY:hunter2@s3.example/bucket",
  "s3://bucket/prefix?secret=hunter2",
])("the refusal of %s doesn't repeat the secret", (text) => {
  expect(() => parseBackupUrl(text)).toThrow(/^(?!.*hunter2).*backup URL/);
});

test("any text is refused, or read as a URL that means the same", async () => {
  const parts = [
    "file:",
    "s3:",
    "/",
    "//",
    "..",
    ".",
    "%",
    "%2F",
    "bucket",
    " ",
    "@",
    ":",
    "ü",
    "\\",
  ];
  const texts = fc.array(fc.constantFrom(...parts), { maxLength: 8 }).map((all) => all.join(""));
  const property = fc.property(fc.constantFrom("", "file:///", "s3://bucket/"), texts, (a, b) => {
    let parsed: ReturnType<typeof parseBackupUrl>;
    try {
      parsed = parseBackupUrl(a + b);
    } catch (error) {
      return void expect(error).toBeInstanceOf(TargetError);
    }
    expect(parseBackupUrl(`${parsed.url}/`)).toEqual(parsed);
  });
  await fc.assert(property, { seed: 1, numRuns: 3000 });
});
