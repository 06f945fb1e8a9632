import { warnOfMisuse } from "@kvorum/base/node";
import { ClientError } from "./client-error.js";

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

/** The same where a call works without its time-out: what is no number only gets a warning. */
export function millisecondsOrNone(option: string, given: number | undefined): number | undefined {
  if (!Number.isNaN(Number(given ?? 0))) return milliseconds(given);
  warnOfMisuse(`${option}: ${given} is ignored: give milliseconds`);
  return undefined;
}
