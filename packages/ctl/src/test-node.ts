import { join } from "node:path";
import { fileURLToPath } from "node:url";
import {
  launchSoleMember,
  reservePort,
  runProgram,
  SERVES_WITHIN_MS,
  scratchDirectory,
  untilServing,
} from "@kvorum/base/testing";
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
  const endpoint = `127.0.0.1:${await reservePort()}`;
  const node = await launchSoleMember({
    command: [process.execPath, SCRIPT],
    dataDir: join(directory, "data"),
    clientUrl: `${scheme}://${endpoint}`,
    args: [
      "--backend=memory",
      "--log-level=error",
      "--bcrypt-cost=4",
      `--auto-tls=${scheme === "https"}`,
    ],
  });
  const stop = () => node.stop("SIGKILL");
  const client = new Client({
    endpoints: [endpoint],
    ...(scheme === "https" ? { tls: { insecureSkipVerify: true } } : {}),
  });
  try {
    await untilServing(node, client.kv.get("ready", { timeoutMs: SERVES_WITHIN_MS }));
    return { endpoint, directory, stop };
  } finally {
    client.close();
  }
}

/** The version line of the etcdctl on PATH; undefined when there is none. */
export async function etcdctlVersion(): Promise<string | undefined> {
  try {
    const { stdout } = await runProgram("etcdctl", ["version"], { env: etcdctlEnv() });
    return stdout.split("\n")[0];
  } catch {
    return undefined;
  }
}

export function etcdctlEnv(): NodeJS.ProcessEnv {
  return { PATH: process.env.PATH, ETCDCTL_API: "3" };
}
