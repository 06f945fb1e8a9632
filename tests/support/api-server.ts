import type { ChildProcess } from "node:child_process";
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { reservePort, scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { eventually } from "./cluster.ts";
import { findOnPath } from "./processes.ts";

/** A real kube-apiserver on loopback, and its administrator's requests. */
export interface ApiServer {
  /** @returns the text of the response @throws Error with that text, from status 300 on */
  ask(method: string, path: string, body?: unknown): Promise<string>;
  stop(): Promise<void>;
}

const INSTALLED_BY_CI = fileURLToPath(
  new URL("../../.kvorum/kubernetes/bin/kube-apiserver", import.meta.url),
);

export function findApiServer(): string | undefined {
  if (process.env.KVORUM_TEST_KUBE_APISERVER) return process.env.KVORUM_TEST_KUBE_APISERVER;
  return existsSync(INSTALLED_BY_CI) ? INSTALLED_BY_CI : findOnPath("kube-apiserver");
}

export async function startApiServer(
  executable: string,
  flags: readonly string[],
): Promise<ApiServer> {
  const directory = scratchDirectory("apiserver");
  const [port, token] = [await reservePort(), randomUUID()];
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  writeFileSync(join(directory, "sa.key"), privateKey.export({ type: "sec1", format: "pem" }));
  writeFileSync(join(directory, "tokens"), `${token},admin,1,system:masters\n`);
  const args = [
    ...["--bind-address=127.0.0.1", `--secure-port=${port}`, "--cert-dir=."],
    // It refuses to advertise loopback to pods.
    ...["--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none"],
    ...["--service-account-key-file=sa.key", "--service-account-signing-key-file=sa.key"],
    ...["--service-account-issuer=https://127.0.0.1", "--service-cluster-ip-range=10.96.0.0/12"],
    ...["--token-auth-file=tokens", ...flags],
  ];
  const child: ChildProcess = spawnProgram(executable, args, {
    cwd: directory,
    stdio: ["ignore", "ignore", "pipe"],
  });
  const [log, exited] = [text(child.stderr!), once(child, "exit")];
  const ask: ApiServer["ask"] = async (method, path, body) => {
    const ca = readFileSync(join(directory, "apiserver.crt"));
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    const asked = request({ host: "127.0.0.1", port, path, method, headers, ca });
    const [response] = await once(asked.end(body && JSON.stringify(body)), "response");
    const content = await text(response);
    if (response.statusCode < 300) return content;
    throw new Error(`${method} ${path}: ${response.statusCode} ${content}`);
  };
  const stop = async () => {
    child.kill("SIGKILL");
    await exited;
  };
  try {
    await eventually("a ready API server", 60_000, () => ask("GET", "/readyz"));
  } catch (cause) {
    await stop();
    throw new Error(`kube-apiserver did not start:\n${await log}`, { cause });
  }
  return { ask, stop };
}
