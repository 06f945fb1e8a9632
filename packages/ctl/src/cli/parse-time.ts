import { goQuote, type ParsedTime, parseTime } from "@kvorum/base";
import { badArguments } from "./ctl-error.ts";

/**
 * Reads a flag's time or age. A time needs a zone, since a script may run in any.
 * @throws CtlError "badArguments"
 */
export function parseTimeFlag(
  flagName: string,
  text: string,
): Extract<ParsedTime, { kind: "time" | "ago" }> {
  const parsed = parseTime(text, { withoutZone: "refuse" });
  if (parsed.kind === "time" || parsed.kind === "ago") return parsed;
  const why =
    parsed.kind === "invalid"
      ? parsed.why
      : "is no time: write 2027-01-03T14:05:00Z, @1798985100, or 10m for ten minutes ago";
  throw badArguments(`--${flagName} ${goQuote(text)} ${why}`);
}
