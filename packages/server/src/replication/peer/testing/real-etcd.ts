import { join } from "node:path";
import { reserveUrl, scratchDirectory, startProcess, type TestProcess } from "@kvorum/base/testing";
import { ask } from "./ask.ts";

/** A cluster of one real member, in a process of its own, until `stop`. */
export class RealEtcd {
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly #process: TestProcess;

  private constructor(
    path: string,
    urls: { readonly client: string; readonly peer: string },
    extra: Readonly<Record<string, string>>,
  ) {
    this.clientUrl = urls.client;
    this.peerUrl = urls.peer;
    const flags = {
      name: "real",
      "data-dir": join(scratchDirectory("peer-etcd"), "data"),
      "listen-client-urls": urls.client,
      "advertise-client-urls": urls.client,
      "listen-peer-urls": urls.peer,
      "initial-advertise-peer-urls": urls.peer,
      "initial-cluster": `real=${urls.peer}`,
      "log-level": "error",
      ...extra,
    };
    const argv = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    this.#process = startProcess(path, argv);
  }

  /** @param extra flags without their dashes */
  static async start(
    path: string,
    extra: Readonly<Record<string, string>> = {},
  ): Promise<RealEtcd> {
    const [client, peer] = await Promise.all([reserveUrl(), reserveUrl()]);
    const etcd = new RealEtcd(path, { client: client!, peer: peer! }, extra);
    for (let attempt = 0; ; attempt++) {
      const health = await ask(`${etcd.clientUrl}/health`, {}).catch(() => undefined);
      if (health?.status === 200) return etcd;
      if (attempt > 600) throw new Error("etcd did not start");
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }

  /** Calls the API through its JSON gateway. */
  async call(path: string, body: object): Promise<Record<string, unknown>> {
    const response = await ask(`${this.clientUrl}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
    });
    if (response.status !== 200) throw new Error(`${path}: ${response.status} ${response.body}`);
    return JSON.parse(response.body) as Record<string, unknown>;
  }

  stop(): Promise<void> {
    return this.#process.stop("SIGKILL");
  }
}
