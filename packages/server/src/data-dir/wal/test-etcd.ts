import { startSoleMember, type TestProcess } from "@kvorum/base/testing";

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
    const env = { PATH: process.env.PATH, HOME: process.env.HOME };
    const etcd = await startSoleMember({
      command: [command],
      name: "s1",
      dataDir,
      args: flags,
      env,
    });
    return new RealEtcd(etcd, etcd.clientUrl);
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
