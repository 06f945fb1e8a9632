import { spawnSync } from "node:child_process";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { makeIdentity } from "./identity.ts";

test("the bench's certificate passes a strict check", async ({ skip }) => {
  const cwd = scratchDirectory("identity");
  await makeIdentity(cwd);
  const args = ["verify", "-x509_strict", "-CAfile", "ca.pem", "cert.pem"];
  const { error, stdout, stderr } = spawnSync("openssl", args, { cwd, encoding: "utf8" });
  if (error !== undefined) {
    console.log("skipped: no openssl on PATH");
    skip();
  }
  expect(stdout + stderr).toBe("cert.pem: OK\n");
});
