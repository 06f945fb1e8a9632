import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { run } from "../../packages/ctl/src/test-support.ts";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.ts";
import { startEmbedded } from "../../packages/server/src/embed.ts";
import { copyDirectory } from "./copy-directory.ts";
import { startEtcd } from "./processes.ts";

export interface StartOptions {
  readonly flags?: Readonly<Record<string, string | number | boolean>>;
  readonly auth?: { readonly username: string; readonly password: string };
}

type Work = (client: Client) => Promise<unknown>;

export interface RestoreOptions {
  /** The path of the etcd that runs the earlier cluster. Default: Kvorum runs it. */
  readonly etcd?: string;
  /** The path of the etcdutl that restores. Default: kvorumutl does. */
  readonly etcdutl?: string;
  /** Default: those that keep the revisions. */
  readonly flags?: readonly string[];
  readonly later?: Work;
}

/** A sole member in this process, for the tests of a salvage. */
export class SoleMember {
  readonly engine: string;
  readonly #root = scratchDirectory("salvage");
  readonly dataDir = this.path("data");
  /** What the last start has logged. */
  log = "";

  constructor(engine: string) {
    this.engine = engine;
  }

  /** A place beside the data directory. */
  path(name: string): string {
    return join(this.#root, name);
  }

  /** Starts the member for the time of `work`, which may sign in as further users. */
  async with<Result>(
    work: (client: Client, signIn: (auth: StartOptions["auth"]) => Client) => Promise<Result>,
    { flags, auth }: StartOptions = {},
  ): Promise<Result> {
    this.log = "";
    const server = await startEmbedded({
      backend: this.engine,
      dataDir: this.dataDir,
      onLogLine: (line) => {
        this.log += line;
      },
      flags: { "bcrypt-cost": 4, "adopt-etcd-data": true, ...flags },
    });
    const clients: Client[] = [];
    const signIn = (auth: StartOptions["auth"]) => {
      clients.push(new Client({ endpoints: [...server.endpoints], ...(auth && { auth }) }));
      return clients.at(-1)!;
    };
    try {
      return await work(signIn(auth), signIn);
    } finally {
      for (const client of clients) await client.close();
      await server.stop();
    }
  }

  /** The values of all keys, with one character a byte. */
  values(options?: StartOptions): Promise<Record<string, string>> {
    return this.with(valuesOf, options);
  }

  accept(...flags: string[]) {
    return run(kvorumutl, [
      "accept",
      "--data-dir",
      this.dataDir,
      "--backend",
      this.engine,
      ...flags,
    ]);
  }

  repair(...flags: string[]) {
    return run(kvorumutl, ["repair", "--data-dir", this.dataDir, ...flags]);
  }

  /** Starts a real etcd on the data directory for the time of `work`. */
  async withEtcd(etcd: string, work: Work): Promise<void> {
    // With the peer URL of a restore, the member has the same id before and after it.
    const url = "http://localhost:2380";
    const args = [`--initial-advertise-peer-urls=${url}`, `--initial-cluster=default=${url}`];
    args.push("--bcrypt-cost=4");
    const server = await startEtcd(etcd, { dataDir: this.dataDir, args });
    const client = new Client({ endpoints: [server.endpoint] });
    try {
      await work(client);
    } finally {
      await client.close();
      await server.stop();
    }
  }

  /** Restores the member from a snapshot of an earlier cluster, so that its WAL is not complete. */
  async restore(work: Work, options: RestoreOptions = {}): Promise<this> {
    await this.precede(work, options);
    return this.found(options);
  }

  /** Runs the earlier cluster, which saves founding.db between `work` and `later`. */
  async precede(work: Work, { etcd, later }: RestoreOptions): Promise<void> {
    const live = async (client: Client) => {
      await work(client);
      await this.saveSnapshot(client, "founding.db");
      await later?.(client);
    };
    await (etcd === undefined ? this.with(live) : this.withEtcd(etcd, live));
    rmSync(this.dataDir, { recursive: true });
  }

  /** Creates the data directory from founding.db. */
  async found({ etcdutl, flags = ["--bump-revision=0"] }: RestoreOptions = {}): Promise<this> {
    const args = ["snapshot", "restore", this.path("founding.db"), "--data-dir", this.dataDir];
    if (etcdutl !== undefined) execFileSync(etcdutl, [...args, ...flags], { stdio: "pipe" });
    else {
      const restored = await run(kvorumutl, [...args, "--backend", this.engine, ...flags]);
      if (restored.code !== 0) throw new Error(restored.err);
    }
    return this;
  }

  async saveSnapshot({ maintenance }: Client, name: string): Promise<void> {
    const parts: Uint8Array[] = [];
    for await (const { blob } of maintenance.snapshot()) parts.push(blob);
    writeFileSync(this.path(name), Buffer.concat(parts));
  }

  /** Copies the data directory to `name`, and returns that path. */
  copyTo(name: string): string {
    copyDataDir(this.dataDir, this.path(name));
    return this.path(name);
  }

  /** A member with a copy of this one's data directory and snapshots. */
  clone(): SoleMember {
    const clone = new SoleMember(this.engine);
    copyDirectory(this.#root, clone.#root);
    return clone;
  }

  resetTo(name: string): void {
    copyDataDir(this.path(name), this.dataDir);
  }
}

export async function valuesOf({ kv }: Client): Promise<Record<string, string>> {
  const { kvs } = await kv.get("", { prefix: true });
  return Object.fromEntries(kvs.map(({ key, value }) => [`${key}`, value.toString("latin1")]));
}

function copyDataDir(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  copyDirectory(join(from, "member"), join(to, "member"));
}
