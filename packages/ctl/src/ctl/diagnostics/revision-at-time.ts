import { goDuration } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { type Client, ClientError } from "@kvorum/client";
import { CtlError } from "../../cli/ctl-error.ts";
import { parseTimeFlag } from "../../cli/parse-time.ts";
import { warn } from "../../cli/warn.ts";
import type { CtlContext } from "../context.ts";
import { askMembers, hasCode } from "./ask-members.ts";

/** A smaller difference between two clocks is within the accuracy of the times. */
const SKEW_MS_MIN = 2_000;

/** A point in time, or a time before now by the member's clock. */
export type TimeQuery = { readonly timeMs: number } | { readonly agoMs: number };

/** @throws CtlError "badArguments" */
export function parseToTime(text: string): TimeQuery {
  const parsed = parseTimeFlag("to-time", text);
  if (parsed.kind === "time") return { timeMs: parsed.timeMs };
  return { agoMs: Math.max(1, Math.ceil(parsed.agoMs)) };
}

/**
 * The revision that was current at a time. It is never a guess: the wrong one would keep the very
 * change that is to be undone.
 * @returns also the time that was asked for, and that of the revision, which is 0 if unknown
 * @throws CtlError if no endpoint knows
 */
export async function revisionAtTime(context: CtlContext, client: Client, query: TimeQuery) {
  const { revision, timeMs, nowMs, clockStepMs } = await askMembers(client, async (at) => {
    const options = { ...at, timeoutMs: context.timeoutMs };
    const found = await client.diagnostics.revisionAt(query, options);
    // The step may have been a correction or a suspended machine, which can't be told apart.
    if ("timeMs" in query || Math.abs(found.clockStepMs) < SKEW_MS_MIN) return found;
    throw new ClientError("OUT_OF_RANGE", stepText(found.clockStepMs));
  }).catch((cause: unknown) => {
    throw explained(cause);
  });
  const skewMs = nowMs - nodeClock.wallMs();
  if (Math.abs(clockStepMs) >= SKEW_MS_MIN) {
    warn(context.io, `${stepText(clockStepMs)}; the time is taken as that clock showed it then`);
  } else if ("timeMs" in query && Math.abs(skewMs) >= SKEW_MS_MIN) {
    const where = `${seconds(skewMs)} ${skewMs < 0 ? "behind" : "ahead of"} this machine's`;
    warn(context.io, `the member's clock is ${where}; the time is taken by the member's clock`);
  }
  return { revision, timeMs, askedMs: "timeMs" in query ? query.timeMs : nowMs - query.agoMs };
}

function explained(cause: unknown): unknown {
  const refuse = (text: string) => new CtlError("error", text, { cause });
  if (hasCode(cause, "UNIMPLEMENTED")) {
    return refuse("etcd and older releases keep no times of revisions: use --to-revision");
  }
  if (!hasCode(cause, "OUT_OF_RANGE")) return cause;
  return refuse(
    `the revision at that time is unknown: ${cause.message}. Ask all members with --cluster, ` +
      "or find the revision with `history KEY` and use --to-revision",
  );
}

function stepText(stepMs: number): string {
  return `the member's clock was set ${stepMs < 0 ? "back" : "forward"} by ${seconds(stepMs)} since then`;
}

function seconds(ms: number): string {
  return goDuration(Math.round(Math.abs(ms) / 1000) * 1000);
}
