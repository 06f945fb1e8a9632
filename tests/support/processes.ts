import { type ChildProcess, execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { credentials } from "@grpc/grpc-js";
import {
  launchSoleMember,
  reservePort,
  SERVES_WITHIN_MS,
  untilServing,
} from "@kvorum/base/testing";
import { NO_REPAIR } from "./no-repair.ts";
import { Rpc } from "./rpc.ts";

/** Servers as real processes on free loopback ports, ended by their own handle. */

export const KVORUM = fileURLToPath(
  new URL("../../packages/server/bin/kvorum.js", import.meta.url),
);

const OPTIMIZE_LATE = fileURLToPath(new URL("optimize-late.cjs", import.meta.url));

/** The environment of a server that a test starts. */
export function serverEnv(): NodeJS.ProcessEnv {
  const { NODE_OPTIONS = "" } = process.env;
  const preload = `--require=${JSON.stringify(OPTIMIZE_LATE)}`;
  return { ...process.env, NODE_OPTIONS: `${preload} ${NODE_OPTIONS}` };
}

export interface ServerProcess {
  readonly endpoint: string;
  readonly dataDir: string;
  readonly process: ChildProcess;
  /** What it wrote to stderr. */
  readonly log: () => string;
  /** Resolves to the exit code, or null when a signal ended it. */
  readonly exited: Promise<number | null>;
  stop(signal?: NodeJS.Signals): Promise<void>;
}

/** A server that was started and may not serve yet, or never will. */
export interface LaunchedServer extends ServerProcess {
  /** Resolves once it serves. @throws Error with its log when it ends first */
  serving(): Promise<void>;
}

export interface StartOptions {
  readonly dataDir?: string;
  readonly port?: number;
  readonly args?: readonly string[];
  /** A command that takes the server's own as its last arguments: ["nohup"]. */
  readonly through?: readonly string[];
}

/** A Kvorum node on `engine`, serving. */
export async function startKvorum(
  engine: string,
  options: StartOptions = {},
): Promise<ServerProcess> {
  const node = await launchKvorum(engine, options);
  await node.serving();
  return node;
}

/** A Kvorum node on `engine` that may still be starting. */
export async function launchKvorum(
  engine: string,
  options: StartOptions = {},
): Promise<LaunchedServer> {
  const args = ["--backend", engine, "--log-level", "warn", NO_REPAIR];
  return launchServer(KVORUM, { ...options, args: [...args, ...(options.args ?? [])] });
}

/** The path of a real etcd: KVORUM_TEST_ETCD, or `etcd` on PATH; undefined when there is none. */
export function findEtcd(): string | undefined {
  return process.env.KVORUM_TEST_ETCD || findOnPath("etcd");
}

/**
 * The tool that restores a snapshot for this etcd: the `etcdutl` of its own release, which stands
 * beside it, or else one on PATH; releases before 3.5 have `etcdctl` for it.
 */
export function findRestorer(etcd: string): string {
  const own = join(dirname(etcd), "etcdutl");
  return existsSync(own) ? own : (findOnPath("etcdutl") ?? "etcdctl");
}

export function findOnPath(name: string): string | undefined {
  try {
    return execFileSync("sh", ["-c", `command -v ${name}`], { encoding: "utf8" }).trim();
  } catch {
    return undefined;
  }
}

/** A real etcd, serving. */
export async function startEtcd(path: string, options: StartOptions = {}): Promise<ServerProcess> {
  const server = await launchServer(path, options);
  await server.serving();
  return server;
}

/** A real etcd or a Kvorum node, by the path of its executable, that may still be starting. */
export async function launchServer(path: string, options: StartOptions): Promise<LaunchedServer> {
  const { port, through = [], ...launch } = options;
  const endpoint = `127.0.0.1:${port ?? (await reservePort())}`;
  const member = await launchSoleMember({
    ...launch,
    command: [...through, path],
    clientUrl: `http://${endpoint}`,
    env: { ...serverEnv(), ETCDCTL_API: "3" },
  });
  const serving = async () => {
    const rpc = new Rpc(endpoint, credentials.createInsecure());
    await untilServing(member, rpc.untilServing(SERVES_WITHIN_MS)).finally(() => rpc.close());
  };
  const { dataDir, child, log, exited, stop } = member;
  return { serving, endpoint, dataDir, process: child, log, exited, stop };
}
