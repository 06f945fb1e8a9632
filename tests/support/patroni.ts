import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { reservePort, runProgram, scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { findOnPath } from "./processes.ts";

/** A real Patroni with its PostgreSQL, on loopback. */
export interface Patroni {
  readonly name: string;
  readonly log: string;
  /** A request to its REST API. @throws Error with the response's text, from status 300 on */
  ask(path: string, body?: unknown): Promise<string>;
  /** @returns the rows, one in each line */
  sql(statement: string): Promise<string>;
  stop(): Promise<void>;
}

export interface EtcdAccess {
  readonly hosts: readonly string[];
  readonly username: string;
  readonly password: string;
}

export const LEASE_SECONDS = 30;

const INSTALLED = fileURLToPath(new URL("../../.kvorum/patroni/bin/patroni", import.meta.url));
/** PostgreSQL refuses to run as root. */
const USER = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : undefined;

const program =
  process.env.KVORUM_TEST_PATRONI || (existsSync(INSTALLED) ? INSTALLED : findOnPath("patroni"));

/** PostgreSQL's programs are beside Patroni, or on PATH. */
function optionsIn(cwd: string) {
  return { ...USER, cwd, env: { HOME: cwd, PATH: `${dirname(program!)}:${process.env.PATH}` } };
}

export function whyNoPatroni(): string | undefined {
  if (program === undefined) return "no patroni on PATH and none named in KVORUM_TEST_PATRONI";
  const broken = [program, "initdb"].find(
    (name) => spawnSync(name, ["--version"], optionsIn("/")).status !== 0,
  );
  return broken && `${broken} does not run${USER ? " as the user nobody" : ""}`;
}

export async function startPatroni(name: string, etcd3: EtcdAccess): Promise<Patroni> {
  const directory = scratchDirectory("patroni");
  if (USER) chownSync(directory, USER.uid, USER.gid);
  const [api, port] = [`127.0.0.1:${await reservePort()}`, await reservePort()];
  const config = {
    scope: "kvorum",
    name,
    etcd3,
    restapi: { listen: api, connect_address: api },
    // The lease and the retries have their default times; only the loop is quicker.
    bootstrap: {
      dcs: { loop_wait: 1, ttl: LEASE_SECONDS, retry_timeout: 10 },
      initdb: ["no-sync"],
    },
    postgresql: {
      listen: `127.0.0.1:${port}`,
      connect_address: `127.0.0.1:${port}`,
      data_dir: join(directory, "data"),
      authentication: { superuser: { username: "postgres" }, replication: { username: "replica" } },
      parameters: { unix_socket_directories: directory, shared_buffers: "16MB" },
      basebackup: { checkpoint: "fast" },
    },
    watchdog: { mode: "off" },
  };
  writeFileSync(join(directory, "patroni.yml"), JSON.stringify(config));
  const options = optionsIn(directory);
  const child = spawnProgram(program!, ["patroni.yml"], {
    ...options,
    stdio: ["ignore", "ignore", "pipe"],
  });
  const exited = once(child, "exit");
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (log += text));
  return {
    name,
    get log() {
      return log;
    },
    async ask(path, body) {
      const post = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
      const response = await fetch(`http://${api}${path}`, post);
      const content = await response.text();
      if (response.status < 300) return content;
      throw new Error(`${path}: ${response.status} ${content}`);
    },
    async sql(statement) {
      const args = ["-XAt", `postgresql://postgres@127.0.0.1:${port}/postgres`, "-c", statement];
      return (await runProgram("psql", args, options)).stdout.trim();
    },
    // Only so does it also stop its PostgreSQL.
    async stop() {
      child.kill("SIGTERM");
      await exited;
    },
  };
}
