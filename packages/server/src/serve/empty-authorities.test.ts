import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startEmbedded } from "../embed.js";

test.each([
  ["", ["peer-trusted-ca-file"]],
  ["\n", ["peer-trusted-ca-file"]],
  ["", ["peer-cert-file", "peer-key-file"]],
])("%j in %s stops only a member that uses TLS among members", async (content, names) => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-empty-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "ca.pem");
  writeFileSync(file, content);
  const files = Object.fromEntries(names.map((name) => [name, file]));
  const start = (url: string) =>
    startEmbedded({
      backend: "memory",
      flags: { ...files, "initial-advertise-peer-urls": url },
    });
  await (await start("http://127.0.0.1:1")).stop();
  await expect(start("https://127.0.0.1:1")).rejects.toThrow("holds no certificate");
  rmSync(file);
  await expect(start("http://127.0.0.1:1")).rejects.toThrow("no such file");
});
