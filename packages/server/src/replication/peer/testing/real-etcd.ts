import { startSoleMember, type TestProcess } from "@kvorum/base/testing";
import { ask } from "./ask.ts";

/** A cluster of one real member, in a process of its own, until `stop`. */
export class RealEtcd {
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly #process: TestProcess;

  private constructor(process: TestProcess & Record<"clientUrl" | "peerUrl", string>) {
    this.clientUrl = process.clientUrl;
    this.peerUrl = process.peerUrl;
    this.#process = process;
  }

  /** @param extra flags without their dashes */
  static async start(
    path: string,
    extra: Readonly<Record<string, string>> = {},
  ): Promise<RealEtcd> {
    const flags = Object.entries({ "log-level": "error", ...extra });
    const args = flags.map(([name, value]) => `--${name}=${value}`);
    return new RealEtcd(await startSoleMember({ command: [path], name: "real", args }));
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
