import { warnOfMisuse } from "@kvorum/base/node";
import { ClientError } from "./client-error.ts";

/**
 * Converts a timeout to a number. From an environment variable it is a string, which `+` would
 * concatenate.
 * @throws ClientError "OPTIONS"
 */
export function milliseconds(given: number | undefined): number | undefined {
  if (given === undefined || given === null) return undefined;
  const ms = Number(given);
  if (Number.isNaN(ms))
    throw new ClientError("OPTIONS", `a time-out is ${given}: give milliseconds`);
  return ms;
}

/** The same for an optional timeout: a value that is not a number only causes a warning. */
export function millisecondsOrNone(option: string, given: number | undefined): number | undefined {
  if (!Number.isNaN(Number(given ?? 0))) return milliseconds(given);
  warnOfMisuse(`${option}: ${given} is ignored: give milliseconds`);
  return undefined;
}
