import { nodeClock } from "@kvorum/base/node";
import type { TlsOptions } from "@kvorum/client";
import { readMetrics } from "@kvorum/client/relay";
import { CtlError } from "../../cli/ctl-error.js";
import { systemText } from "../../output/system-text.js";

const METRIC = /^process_resident_memory_bytes ([0-9.e+]+)$/m;
/** A member answers at once; one that does not has other troubles than its memory. */
const TIMEOUT_MS = 10_000;

/** Bytes of memory that the member at `endpoint` holds, from its metrics. @throws CtlError */
export async function residentMemory(
  endpoint: string,
  tls: TlsOptions | undefined,
): Promise<number> {
  const scheme = tls === undefined ? "http" : "https";
  const url = `${/^https?:\/\//.test(endpoint) ? endpoint : `${scheme}://${endpoint}`}/metrics`;
  const options = { tls, timeoutMs: TIMEOUT_MS, clock: nodeClock };
  const text = await readMetrics(endpoint, options).catch((cause: unknown) => {
    const reason = systemText(cause).replace(/^.* can't be read: /, "");
    throw new CtlError("error", `can't read ${url}: ${reason}`, { cause });
  });
  const bytes = Number(METRIC.exec(text)?.[1]);
  if (bytes > 0) return bytes;
  throw new CtlError("error", `${url} has no process_resident_memory_bytes`);
}
