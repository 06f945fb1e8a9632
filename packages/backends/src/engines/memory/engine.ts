import type { Backend, Capabilities, Engine } from "../../port/port.ts";
import { yieldToEvents } from "../../shared/scan/scan-batch.ts";
import { MemoryBackend } from "./backend.ts";
import { MemoryDisk } from "./disk.ts";

export interface MemoryEngineOptions {
  /** Outlives its stores. Without one, every store starts empty and is lost on close. */
  readonly disk?: MemoryDisk;
  /**
   * Decides when a commit reaches the disk. It is called once per commit, and must later call each
   * `apply` in the same order. Default: a microtask. A simulation uses its own clock here.
   */
  readonly schedule?: (apply: () => void) => void;
  /** Awaited between two batches of a scan. Default: a turn of the event loop. */
  readonly pause?: () => Promise<void>;
}

/**
 * Creates a separate memory engine. With a `disk` it is durable: settled commits survive
 * `disk.crash()`, and pending ones do not.
 */
export function createMemoryEngine(options: MemoryEngineOptions = {}): Engine {
  const { schedule = queueMicrotask, pause = yieldToEvents } = options;
  const capabilities: Capabilities = {
    persistent: options.disk !== undefined,
  };
  return {
    name: "memory",
    capabilities,
    async open({ directory }): Promise<Backend> {
      const disk = options.disk ?? new MemoryDisk();
      return new MemoryBackend({ disk, directory, schedule, pause, capabilities });
    },
  };
}

/** The engine behind `--backend memory`: nothing survives the store. */
export const engine: Engine = createMemoryEngine();
