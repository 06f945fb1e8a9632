import { existsSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { HeldPort } from "./held-port.ts";
import { testPort } from "./testing/test-port.ts";

let directory: string;
let path: string;
const open: HeldPort[] = [];
beforeEach(() => {
  directory = scratchDirectory("socket");
  path = join(directory, "s");
});
afterEach(() => {
  for (const port of open.splice(0)) port.close();
});

async function listen(): Promise<HeldPort> {
  const port = new HeldPort(testPort({ address: { path } }), "client");
  open.push(port);
  await port.listen();
  port.serve(
    (socket) => socket.end("served"),
    () => {},
  );
  return port;
}

function ask(): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    socket.once("data", (bytes) => resolve(String(bytes)));
    socket.once("error", reject);
  });
}

/** As a process that was killed leaves it: a server removes the file by the name that it knows. */
async function leaveStaleSocket(): Promise<void> {
  const server = createServer();
  const other = join(directory, "other");
  await new Promise<void>((resolve) => server.listen(other, resolve));
  renameSync(other, path);
  await new Promise((resolve) => server.close(resolve));
}

describe("the file of a Unix socket", () => {
  it("is taken over when its process is gone, and removed at the end", async () => {
    await leaveStaleSocket();
    expect(existsSync(path)).toBe(true);
    const port = await listen();
    expect(await ask()).toBe("served");
    port.close();
    expect(existsSync(path)).toBe(false);
  });

  it("is left to a process that listens there", async () => {
    await listen();
    await expect(listen()).rejects.toThrow("EADDRINUSE");
    expect(await ask()).toBe("served");
  });

  it("has its whole path, or none", async () => {
    path = join(directory, "s".repeat(100));
    await expect(listen()).rejects.toThrow(/^the path has \d+ bytes; a Unix socket's may have 10/);
    expect(readdirSync(directory)).toEqual([]);
  });

  it("is never taken for one when it is another file", async () => {
    writeFileSync(path, "precious");
    await expect(listen()).rejects.toThrow(/exists and is no socket; remove it/);
    expect(readFileSync(path, "utf8")).toBe("precious");
  });
});
