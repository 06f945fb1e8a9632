import { once } from "node:events";
import { connect } from "node:net";
import { fileURLToPath } from "node:url";
import { runProgram, spawnProgram } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { startKvorum } from "../support/processes.ts";

const KVORUMCTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumctl.js", import.meta.url));
const CLIENT = new URL("../../packages/client/src/index.ts", import.meta.url).href;
const LISTENER = `const server = require("node:net").createServer();
server.listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => console.log(String(server.address().port)));`;

/**
 * As a host that is cut off: the queue of a stopped listener is full, so the system responds to
 * nobody.
 */
async function silentHost(): Promise<string> {
  const listener = spawnProgram(process.execPath, ["-e", LISTENER]);
  const port = Number(String((await once(listener.stdout, "data"))[0]));
  listener.kill("SIGSTOP");
  const sockets = Array.from({ length: 4 }, () => connect(port, "127.0.0.1").on("error", () => {}));
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    listener.kill("SIGKILL");
  });
  await once(sockets[0]!, "connect");
  return `127.0.0.1:${port}`;
}

test("kvorumctl uses another endpoint, and ends, beside a host that is cut off", async () => {
  const node = await startKvorum("memory");
  onTestFinished(async () => void (await node.stop("SIGKILL")));
  const endpoints = `${await silentHost()},${node.endpoint}`;
  const args = [KVORUMCTL, "--endpoints", endpoints, "put", "k", "v"];
  const { stdout } = await runProgram(process.execPath, args, { timeout: 60_000 });
  expect(stdout).toBe("OK\n");
});

/** Runs a program that has a `client` of these endpoints. @returns its output once it has ended */
async function outputOf(endpoints: string[], program: string): Promise<string> {
  const code = `import { Client } from ${JSON.stringify(CLIENT)};
    const client = new Client({ endpoints: ${JSON.stringify(endpoints)} });
    ${program}`;
  const args = ["--input-type=module", "-e", code];
  return (await runProgram(process.execPath, args, { timeout: 60_000 })).stdout;
}

test("a program lives while its client has a call, and ends without closing the client", async () => {
  const node = await startKvorum("memory");
  onTestFinished(async () => void (await node.stop("SIGKILL")));
  const program = `await client.kv.put("k", "v");
    for await (const { key } of client.watch("k", { startRevision: 1 }).changes()) {
      console.log(String(key));
      break;
    }`;
  expect(await outputOf([node.endpoint], program)).toBe("k\n");
});

test("closing a client ends its dial to a host that is cut off", async () => {
  const program = `await client.kv.get("k", { timeoutMs: 300 }).catch(() => {});
    const before = process.getActiveResourcesInfo();
    client.close();
    setTimeout(() => console.log([before, process.getActiveResourcesInfo()].map(isDialing)), 100);
    const isDialing = (resources) => resources.includes("ConnectWrap");`;
  expect(await outputOf([await silentHost()], program)).toBe("[ true, false ]\n");
});
