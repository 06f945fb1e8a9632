import { rmSync } from "node:fs";
import { join } from "node:path";
import { reservePort, scratchDirectory } from "@kvorum/base/testing";
import { type EmbeddedServer, type EmbedOptions, startEmbedded } from "@kvorum/server";
import { onTestFinished } from "vitest";

/** Members in the test's process, without client listeners. They are stopped when the test ends. */
export class EmbeddedCluster {
  readonly urls: readonly string[];
  /** Each member's log lines, of all its starts. */
  readonly logs: string[];
  readonly faults: unknown[] = [];
  readonly #directory = scratchDirectory("embedded-cluster");
  readonly #starts: Promise<EmbeddedServer>[] = [];
  readonly #ending = new AbortController();

  /** @param size the number of peer URLs to reserve */
  static async reserve(size: number, scheme = "http"): Promise<EmbeddedCluster> {
    const ports = await Promise.all(Array.from({ length: size }, () => reservePort()));
    return new EmbeddedCluster(ports.map((port) => `${scheme}://127.0.0.1:${port}`).sort());
  }

  private constructor(urls: readonly string[]) {
    this.urls = urls;
    this.logs = urls.map(() => "");
    onTestFinished(async () => {
      this.#ending.abort();
      for (const start of await Promise.allSettled(this.#starts)) {
        if (start.status === "fulfilled") await start.value.stop();
      }
    });
  }

  /** The text of --initial-cluster for the first `count` members. */
  initialCluster(count = this.urls.length): string {
    return this.urls
      .slice(0, count)
      .map((url, i) => `m${i}=${url}`)
      .join();
  }

  /** Starts the member `m<i>` at `urls[i]`. */
  start(i: number, options: EmbedOptions = {}): Promise<EmbeddedServer> {
    const started = startEmbedded({
      dataDir: this.dataDir(i),
      listenClientUrl: false,
      onLogLine: (line) => {
        this.logs[i] += line;
      },
      onFault: (error) => this.faults.push(error),
      ...options,
      signal: AbortSignal.any([this.#ending.signal, ...(options.signal ? [options.signal] : [])]),
      flags: { name: `m${i}`, "listen-peer-urls": this.urls[i]!, ...options.flags },
    });
    // A start that still waits when the test ends is given up.
    started.catch(() => {});
    this.#starts.push(started);
    return started;
  }

  /** Leaves the members that have started so far to the test, as after a stop that has failed. */
  forget(): void {
    this.#starts.length = 0;
  }

  dataDir(i: number): string {
    return join(this.#directory, `m${i}`);
  }

  wipe(i: number): void {
    rmSync(this.dataDir(i), { recursive: true });
  }
}
