import { nodeClock } from "@kvorum/base/node";
import { ClientMemory } from "../../../shared/admission/client-memory.ts";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import { ConnectionLimit } from "../connection-limit.ts";
import type { HeldPortOptions } from "../held-port.ts";

/** A plain port of 127.0.0.1 that the system chooses, with room for everybody. */
export function testPort(options: Partial<HeldPortOptions> = {}): HeldPortOptions {
  const logger = recordingLogger();
  return {
    address: { host: "127.0.0.1", port: 0 },
    tls: undefined,
    connectionLimit: new ConnectionLimit(Number.POSITIVE_INFINITY),
    clientMemory: new ClientMemory(Number.POSITIVE_INFINITY, { logger, clock: nodeClock }),
    connectionBytes: 0,
    logger,
    ...options,
  };
}
