import { execFile } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { reservePort, scratchDirectory, startProcess } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";

const SCRIPT = fileURLToPath(new URL("../../server/bin/kvorum.js", import.meta.url));

/** A node of Kvorum in a process of its own. */
export interface TestNode {
  readonly endpoint: string;
  readonly directory: string;
  stop(): Promise<void>;
}

/**
 * Starts a node on free ports with the memory engine; resolves once it responds.
 * @param scheme with "https" it serves with a certificate of its own making
 */
export async function startTestNode(scheme: "http" | "https" = "http"): Promise<TestNode> {
  const directory = scratchDirectory("ctl");
  const [clientPort, peerPort] = [await reservePort(), await reservePort()];
  const clientUrl = `${scheme}://127.0.0.1:${clientPort}`;
  const peerUrl = `http://127.0.0.1:${peerPort}`;
  const flags = {
    backend: "memory",
    "data-dir": join(directory, "data"),
    "listen-client-urls": clientUrl,
    "advertise-client-urls": clientUrl,
    "listen-peer-urls": peerUrl,
    "initial-advertise-peer-urls": peerUrl,
    "initial-cluster": `default=${peerUrl}`,
    "log-level": "error",
    "bcrypt-cost": "4",
    "auto-tls": String(scheme === "https"),
  };
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const node = startProcess(process.execPath, [SCRIPT, ...words]);
  const endpoint = `127.0.0.1:${clientPort}`;
  const stop = () => node.stop("SIGKILL");
  const client = new Client({
    endpoints: [endpoint],
    ...(scheme === "https" ? { tls: { insecureSkipVerify: true } } : {}),
  });
  try {
    await client.kv.get("ready", { timeoutMs: 100_000 });
    return { endpoint, directory, stop };
  } catch (cause) {
    await stop();
    throw new Error(`the node did not start: ${node.log()}`, { cause });
  } finally {
    client.close();
  }
}

/** The version line of the etcdctl on PATH; undefined when there is none. */
export async function etcdctlVersion(): Promise<string | undefined> {
  try {
    const { stdout } = await promisify(execFile)("etcdctl", ["version"], { env: etcdctlEnv() });
    return stdout.split("\n")[0];
  } catch {
    return undefined;
  }
}

export function etcdctlEnv(): NodeJS.ProcessEnv {
  return { PATH: process.env.PATH, ETCDCTL_API: "3" };
}
