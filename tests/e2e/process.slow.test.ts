import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runProgram, scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { afterEach, describe, expect, onTestFinished, test } from "vitest";
import { findOnPath, launchKvorum, type ServerProcess, startKvorum } from "../support/processes.ts";
import { kv, maintenance, put, Rpc } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";

/** How the executables stand to what started them: the shell, the terminal, systemd. */

const KVORUMCTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumctl.js", import.meta.url));

let nodes: ServerProcess[] = [];
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop("SIGKILL")));
  nodes = [];
});

async function start(...through: string[]): Promise<ServerProcess> {
  const node = await startKvorum("memory", { through });
  nodes.push(node);
  return node;
}

async function write(node: ServerProcess, value: string): Promise<void> {
  const rpc = new Rpc(node.endpoint);
  await rpc.call(kv.put, put({ key: Buffer.from("k"), value: Buffer.from(value) }));
  rpc.close();
}

describe("a hangup", () => {
  test("ends a node, but not one that was started with nohup", async () => {
    const [usual, kept] = await Promise.all([start(), start("nohup")]);
    for (const node of nodes) node.process.kill("SIGHUP");
    await usual.exited;
    expect(usual.process.signalCode).toBe("SIGHUP");
    await write(kept, "v");
    kept.process.kill("SIGUSR2");
    await write(kept, "w");
  });

  test("leaves a watch of kvorumctl alone that was started with nohup", async () => {
    const node = await start();
    const args = [KVORUMCTL, "--endpoints", node.endpoint, "watch", "k", "--rev", "1"];
    const watch = spawnProgram("nohup", args, { stdio: ["ignore", "pipe", "ignore"] });
    let output = "";
    watch.stdout.on("data", (bytes) => {
      output += bytes;
    });
    await write(node, "first");
    await expect.poll(() => output).toContain("first");
    watch.kill("SIGHUP");
    await write(node, "second");
    await expect.poll(() => output).toContain("second");
    watch.kill();
  });
});

test("systemd hears when a node serves and when it stops", async () => {
  // The module of the server's package, which declares it.
  const require = createRequire(new URL("../../packages/server/package.json", import.meta.url));
  const { DgramSocket } = require("node-unix-socket") as typeof import("node-unix-socket");
  const path = join(scratchDirectory("notify"), "socket");
  const systemd = new DgramSocket();
  systemd.bind(path);
  const states: string[] = [];
  systemd.on("data", (bytes) => states.push(String(bytes)));
  const node = await start("env", `NOTIFY_SOCKET=${path}`);
  await expect.poll(() => states).toEqual(["READY=1"]);
  await node.stop();
  await expect.poll(() => states).toEqual(["READY=1", "STOPPING=1"]);
  systemd.close();
});

test.each([
  ["open", "discovery failed"],
  ["commit", "the node can't go on"],
])(
  "a node that fails at %s ends though a thread hangs, with its reason in the log",
  async (...of) => {
    const engine = fileURLToPath(new URL("../support/hanging-engine.mjs", import.meta.url));
    const node = await launchKvorum(engine, { through: ["env", `FAILS_AT=${of[0]}`] });
    nodes.push(node);
    await node.exited;
    expect(node.process.signalCode).toBe("SIGKILL");
    const last = JSON.parse(node.log().trim().split("\n").at(-1)!);
    expect(last).toMatchObject({ level: "fatal", msg: of[1] });
    expect(last.error).toContain("no medium");
  },
);

test("a node tells its status though its engine only estimates its size", async () => {
  const node = await startKvorum(
    fileURLToPath(new URL("../support/estimating-engine.mjs", import.meta.url)),
  );
  nodes.push(node);
  const rpc = new Rpc(node.endpoint);
  const status = await rpc.call(maintenance.status, {}).finally(() => rpc.close());
  expect(status).toMatchObject({ dbSize: 4096, dbSizeInUse: 1001 });
});

const busybox = findOnPath("busybox");
testUnless(busybox === undefined ? "there is no busybox on PATH" : undefined)(
  "BusyBox's shell starts a node",
  async () => {
    await write(await start(busybox!, "sh"), "v");
  },
);

describe("SIGUSR1", () => {
  /** Node's options that give its debugger a free port, and that load a script first. */
  const withScript = (script: string) =>
    `--inspect-port=127.0.0.1:0 --import=data:text/javascript,${encodeURIComponent(script)}`;

  test("opens no debugger in a member or a tool, and ends neither", async () => {
    const node = await start("env", "NODE_OPTIONS=--inspect-port=127.0.0.1:0");
    const env = { ...process.env, NODE_OPTIONS: "--inspect-port=127.0.0.1:0" };
    const args = ["--endpoints", node.endpoint, "watch", "k", "--rev", "1"];
    const watch = spawnProgram(KVORUMCTL, args, { env });
    onTestFinished(() => void watch.kill("SIGKILL"));
    let output = "";
    for (const stream of [watch.stdout, watch.stderr]) {
      stream.on("data", (bytes) => {
        output += bytes;
      });
    }
    for (const value of ["first", "second", "third"]) {
      await write(node, value);
      await expect.poll(() => output).toContain(value);
      for (const target of [node.process, watch]) target.kill("SIGUSR1");
    }
    expect(output + node.log()).not.toContain("Debugger");
  });

  test.each([
    ["closes one that opened during the start", "", "undefined"],
    ["leaves one that --inspect asks for", "--inspect=127.0.0.1:0", "string"],
  ])("%s", async (_name, flag, type) => {
    const script = `
      import { url } from "node:inspector";
      process.kill(process.pid, "SIGUSR1");
      while (url() === undefined) await new Promise(setImmediate);
      process.on("exit", () => console.log(typeof url()));`;
    const env = { ...process.env, NODE_OPTIONS: `${withScript(script)} ${flag}` };
    const { stdout } = await runProgram(KVORUMCTL, ["version"], { env });
    expect(stdout.trim().split("\n").at(-1)).toBe(type);
  });
});
