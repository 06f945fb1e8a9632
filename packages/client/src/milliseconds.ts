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
