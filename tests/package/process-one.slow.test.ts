import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { fileURLToPath } from "node:url";
import { spawnProgram } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";

const KVORUMCTL = fileURLToPath(new URL("../../dist/bin/kvorumctl.cjs", import.meta.url));
const AS_INIT = ["--pid", "--fork", "--kill-child"];
const canBeInit = spawnSync("unshare", [...AS_INIT, "true"]).status === 0;
if (!canBeInit) console.log("skipped: process 1 needs root and unshare");

test.skipIf(!canBeInit)("a tool that is process 1 of a container ends at Ctrl-C", async () => {
  const silent = createServer((socket) => socket.on("error", () => {}).resume());
  onTestFinished(() => void silent.close());
  await once(silent.listen(0, "127.0.0.1"), "listening");
  const endpoint = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const args = ["--endpoints", endpoint, "--dial-timeout=1m", "--command-timeout=1m", "get", "a"];
  const outer = spawnProgram("unshare", [...AS_INIT, process.execPath, KVORUMCTL, ...args]);
  onTestFinished(() => void outer.kill("SIGKILL"));
  await once(silent, "connection");
  const inner = readFileSync(`/proc/${outer.pid}/task/${outer.pid}/children`, "utf8");
  process.kill(Number(inner), "SIGINT");
  await expect.poll(() => outer.exitCode).toBe(130);
});
