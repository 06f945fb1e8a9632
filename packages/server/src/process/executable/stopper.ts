import { ignoreSignalEcho, nodeClock } from "@kvorum/base/node";
import type { NodeLogger } from "../../shared/observe/logger.ts";
import type { RunningNode } from "../serve/start-node.ts";
import type { Exit } from "./prepare-exit.ts";
import type { Notify } from "./service-manager.ts";

/** As Go prints them, and so etcd's log. */
const GO_NAMES = { SIGINT: "interrupt", SIGTERM: "terminated" } as const;
type StopSignal = keyof typeof GO_NAMES;
const STOP_SIGNALS = ["SIGINT", "SIGTERM"] as const;

/**
 * Milliseconds that a node has to stop. One whose disk or engine hangs never would, and being cut
 * off costs it nothing but the replay of its log. It covers the drain of the clients, and the
 * backup's last upload.
 */
const STOP_WITHIN_MS = 23_000;

export interface StopperOptions {
  readonly logger: NodeLogger;
  readonly exit: Exit;
  readonly notify: Notify;
  /** Takes what a stop failed with. */
  readonly onFault: (error: unknown) => void;
}

/** Ends the process gracefully: at a signal, or when its member has no cluster any more. */
export class Stopper {
  readonly #options: StopperOptions;
  #node: RunningNode | undefined;
  #abortStart: (() => Promise<void>) | undefined;

  constructor(options: StopperOptions) {
    this.#options = options;
  }

  /** A node that does not serve yet has promised nothing to anybody: it is ended as it stands. */
  serving(node: RunningNode): void {
    this.#node = node;
  }

  /**
   * Until the next call, a signal aborts the start and waits for it, so that it can clean up.
   * @param abort resolves when the start has ended; undefined ends it as it stands again
   */
  abortsStart(abort: (() => Promise<void>) | undefined): void {
    this.#abortStart = abort;
  }

  listen(): void {
    // Set by bin/kvorum.js if SIGHUP was ignored at startup: keep ignoring it.
    if (process.env.KVORUM_NOHUP === "1") process.on("SIGHUP", () => {});
    // etcd ignores it, so a script that rotates logs may send it.
    process.on("SIGUSR2", () => {});
    for (const signal of STOP_SIGNALS) {
      process.on(signal, () => this.#stopAt(signal).catch(this.#options.onFault));
    }
  }

  /** The member was removed from its cluster for good. */
  async removed(): Promise<void> {
    const { logger, exit, onFault } = this.#options;
    if (this.#node === undefined) {
      logger.error("the member has been permanently removed from the cluster");
      exit(0);
    }
    await this.#stop().catch(onFault);
    exit(0);
  }

  /** Stops, then dies of the signal as etcd does; a second signal ends at once, unless it is npm's echo. */
  async #stopAt(signal: StopSignal): Promise<void> {
    const { logger, exit } = this.#options;
    // The kernel shields process 1 from signals that it doesn't handle.
    const isInit = process.pid === 1;
    for (const each of STOP_SIGNALS) {
      const listeners = process.listeners(each);
      if (each === signal) ignoreSignalEcho(signal);
      for (const listener of listeners) process.off(each, listener);
      if (isInit) process.once(each, () => exit(0));
    }
    logger.info("received signal; shutting down", { signal: GO_NAMES[signal] });
    await this.#stop();
    logger.close();
    if (isInit) exit(0);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  }

  async #stop(): Promise<void> {
    const { logger, notify } = this.#options;
    void notify("STOPPING=1");
    await new Promise<void>((resolve, reject) => {
      const timer = nodeClock.after(STOP_WITHIN_MS, () => {
        logger.error("the node does not stop in time; ending it", { "limit-ms": STOP_WITHIN_MS });
        resolve();
      });
      const stopped = this.#node?.stop() ?? this.#abortStart?.() ?? Promise.resolve();
      stopped.then(resolve, reject).finally(() => timer.clear());
    });
  }
}
