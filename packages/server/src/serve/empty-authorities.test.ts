import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startEmbedded } from "../embed.js";

test("an empty CA file for members stops only a member that uses TLS among them", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-empty-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "ca.pem");
  writeFileSync(file, "");
  const start = (url: string) =>
    startEmbedded({
      backend: "memory",
      flags: { "peer-trusted-ca-file": file, "initial-advertise-peer-urls": url },
    });
  await (await start("http://127.0.0.1:1")).stop();
  await expect(start("https://127.0.0.1:1")).rejects.toThrow("holds no certificate");
});
