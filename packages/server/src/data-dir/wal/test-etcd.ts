import { reserveUrl, startProcess, type TestProcess } from "@kvorum/base/testing";

export class RealEtcd {
  readonly #process: TestProcess;
  readonly #url: string;

  private constructor(process: TestProcess, url: string) {
    this.#process = process;
    this.#url = url;
  }

  /** Starts a member of its own cluster and waits until it serves. */
  static async start(
    command: string,
    dataDir: string,
    flags: readonly string[] = [],
  ): Promise<RealEtcd> {
    const url = await reserveUrl();
    const peerUrl = await reserveUrl();
    const started = startProcess(
      command,
      [
        ...["--name", "s1", "--data-dir", dataDir, "--initial-cluster", `s1=${peerUrl}`],
        ...["--listen-client-urls", url, "--advertise-client-urls", url],
        ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl],
        ...flags,
      ],
      { PATH: process.env.PATH, HOME: process.env.HOME },
    );
    const etcd = new RealEtcd(started, url);
    const { child, log } = started;
    for (let attempt = 0; attempt < 600; attempt++) {
      if (child.exitCode !== null || child.signalCode !== null)
        throw new Error(`etcd ended:\n${log()}`);
      const health = await fetch(`${url}/health`).catch(() => undefined);
      if (health?.ok) return etcd;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    await etcd.stop();
    throw new Error(`etcd does not serve:\n${log()}`);
  }

  async put(key: string, value: string): Promise<void> {
    await this.#call("put", { key: base64(key), value: base64(value) });
  }

  /** How many keys there are from "\0" on. */
  async count(): Promise<number> {
    const all = base64("\0");
    const { count } = await this.#call("range", { key: all, range_end: all, count_only: true });
    return Number(count ?? 0);
  }

  async get(key: string): Promise<string | undefined> {
    const { kvs } = (await this.#call("range", { key: base64(key) })) as {
      kvs?: { value?: string }[];
    };
    return kvs === undefined ? undefined : Buffer.from(kvs[0]?.value ?? "", "base64").toString();
  }

  stop(): Promise<void> {
    return this.#process.stop();
  }

  async #call(method: string, body: object): Promise<Record<string, unknown>> {
    const response = await fetch(`${this.#url}/v3/kv/${method}`, {
      method: "POST",
      body: JSON.stringify(body),
    });
    if (!response.ok) throw new Error(`${method}: ${await response.text()}`);
    return (await response.json()) as Record<string, unknown>;
  }
}

function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}
