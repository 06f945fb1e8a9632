import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { shellWord } from "@kvorum/base";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { backupVerb } from "../support/backup.ts";
import { testUnless } from "../support/skip.ts";

/** What `kvorumutl backup` does before it reads an archive, and when it is ended. */

const KVORUMUTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumutl.js", import.meta.url));

test.each([
  ["list file://@/gone", "the directory @/gone does not exist"],
  ["verify file://@/gone", "the directory @/gone does not exist"],
  ["verify file://@ --work-dir @/gone", "@/gone: it does not exist"],
  ["restore file://@ --output @/gone/db", "the directory @/gone does not exist"],
  ["restore file://@ --data-dir @/volume --work-dir @/volume/", "would be built in --data-dir"],
  ["restore file://@ --data-dir @/link --work-dir @/volume", "would be built in --data-dir"],
  ["restore file://@ --data-dir @/volume/a --wal-dir @/volume", "would be built in --wal-dir"],
  ["restore file://@ --data-dir @/volume --output @/link/db", "overlaps --data-dir"],
  ["restore file://@ --data-dir @/new --output @/new", "overlaps --data-dir"],
])("%s is refused before the archive is read", async (command, message) => {
  const scratch = scratchDirectory("backup");
  mkdirSync(join(scratch, "volume"));
  symlinkSync("volume", join(scratch, "link"));
  const words = command.split(" ").map((word) => word.replace("@", scratch));
  const { code, stderr } = await backupVerb(...words);
  expect(stderr).toContain(message.replace("@", scratch));
  expect(code).not.toBe(0);
  expect(readdirSync(scratch, { recursive: true }).sort()).toEqual(["link", "volume"]);
});

/** Starts the verb, and resolves once it has a workspace and waits for a silent S3 server. */
async function waitingVerb(verb: "restore" | "verify", wrap = (words: string[]) => words) {
  const scratch = scratchDirectory("backup");
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const where = verb === "restore" ? ["--output", join(scratch, "db")] : ["--work-dir", scratch];
  const s3 = ["s3://bucket", "--backup-s3-endpoint", endpoint, "--backup-s3-path-style"];
  const [program, ...args] = wrap([KVORUMUTL, "backup", verb, ...s3, ...where]);
  const env = {
    PATH: process.env.PATH,
    AWS_ACCESS_KEY_ID: "key",
    AWS_SECRET_ACCESS_KEY: "secret",
    AWS_REGION: "us-east-1",
    AWS_EC2_METADATA_DISABLED: "true",
  };
  const child = spawnProgram(program!, args, { env, cwd: scratch });
  const exited = once(child, "exit").then(([code]) => code);
  onTestFinished(() => {
    child.kill("SIGKILL");
    server.close().closeAllConnections();
  });
  const [, response] = await once(server, "request");
  expect(readdirSync(scratch)).toHaveLength(1);
  return { child, exited, response, server, left: () => readdirSync(scratch) };
}

test.each([
  ["restore", "SIGHUP"],
  ["restore", "SIGQUIT"],
  ["verify", "SIGHUP"],
  ["verify", "SIGUSR2"],
] as const)("%s leaves nothing after %s, with nobody to read its output", async (verb, signal) => {
  const { child, exited, left } = await waitingVerb(verb);
  child.stdout.destroy();
  child.stderr.destroy();
  child.kill(signal);
  expect([await exited, left()]).toEqual([5, []]);
});

test("under nohup, a hang-up doesn't interrupt", async () => {
  const { child, exited, response, left } = await waitingVerb("restore", (words) => [
    "nohup",
    ...words,
  ]);
  child.kill("SIGHUP");
  response.writeHead(404).end("<Error><Code>NoSuchBucket</Code></Error>");
  expect([await exited, left()]).toEqual([1, []]);
});

test("a reader says that it waits after broken connections, and asks again", async () => {
  const { child, exited, response, server } = await waitingVerb("verify");
  let stderr = "";
  child.stderr.on("data", (chunk) => {
    stderr += chunk;
  });
  // The SDK makes three attempts of its own.
  let resets = 2;
  server.on("request", ({ socket }, next) => {
    if (resets-- > 0) socket.destroy();
    else next.end("<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>");
  });
  response.socket.destroy();
  await Promise.all([exited, once(child.stderr, "end")]);
  expect(stderr).toMatch(/cannot list: .*; retrying in 250ms\n.*holds no backup/s);
});

const hasScript = process.platform === "linux" && spawnSync("script", ["--version"]).status === 0;

testUnless(hasScript ? undefined : "terminals: needs script(1) of Linux")(
  "a command that outlives its terminal cleans up, and exits with its own status",
  async () => {
    const status = join(scratchDirectory("backup"), "status");
    writeFileSync(status, "");
    const { child, exited, response, left } = await waitingVerb("restore", (words) => {
      const command = `trap : HUP; ${words.map(shellWord).join(" ")}; echo $? > ${shellWord(status)}`;
      return ["script", "-qc", command, "/dev/null"];
    });
    child.kill("SIGKILL");
    await exited;
    response.writeHead(404).end("<Error><Code>NoSuchBucket</Code></Error>");
    await expect.poll(() => readFileSync(status, "utf8")).not.toBe("");
    expect([readFileSync(status, "utf8"), left()]).toEqual(["1\n", []]);
  },
);
