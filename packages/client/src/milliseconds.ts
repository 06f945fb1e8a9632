import { warnOfMisuse } from "@kvorum/base/node";
import { ClientError } from "./client-error.js";
import type { ClientOptions } from "./client-options.js";
import { limits } from "./limits.js";

/**
 * A time-out as a number. From an environment variable it comes as a text, which `+` would append.
 * @throws ClientError "OPTIONS"
 */
export function milliseconds(given: number | undefined): number | undefined {
  if (given === undefined || given === null) return undefined;
  const ms = Number(given);
  if (Number.isNaN(ms))
    throw new ClientError("OPTIONS", `a time-out is ${given}: give milliseconds`);
  return ms;
}

/** One that is no number is not refused: a client whose endpoints answer works without it. */
export function dialTimeoutMsOf({ dialTimeoutMs }: ClientOptions): number {
  const ms = Number(dialTimeoutMs ?? limits.dialTimeoutMs);
  if (!Number.isNaN(ms)) return ms;
  warnOfMisuse(`new Client ignores dialTimeoutMs: ${dialTimeoutMs}: give milliseconds`);
  return limits.dialTimeoutMs;
}
