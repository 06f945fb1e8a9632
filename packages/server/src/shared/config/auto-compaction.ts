import { goQuote, parseGoDuration } from "@kvorum/base";
import type { AutoCompaction } from "./config.ts";

export interface ConfigProblem {
  readonly kind: "error";
  readonly message: string;
}

const HOUR_MS = 3_600_000;

/**
 * The meaning of --auto-compaction-retention in its mode: a bare number is hours or revisions, all
 * else a duration. In mode "revision" a duration counts its nanoseconds, as it does in etcd. Mode
 * "space" has no retention.
 */
export function readAutoCompaction(
  mode: string,
  retention: string,
): { readonly kind: "ok"; readonly value: AutoCompaction } | ConfigProblem {
  if (mode === "space") {
    const read = readAutoCompaction("periodic", retention);
    if (read.kind === "ok" && read.value.mode === "off") return { kind: "ok", value: { mode } };
    const message =
      `--auto-compaction-mode space keeps as much history as the quota allows, so it can't keep ` +
      `to --auto-compaction-retention ${goQuote(retention)}: remove that, or choose another mode`;
    return { kind: "error", message };
  }
  if (retention === "") return { kind: "ok", value: { mode: "off" } };
  if (/^\+?\d+$/.test(retention)) {
    const number = Number(retention);
    return { kind: "ok", value: settle(mode, number, number * HOUR_MS) };
  }
  const nanoseconds = parseGoDuration(retention);
  if (typeof nanoseconds !== "number") {
    return { kind: "error", message: `error parsing CompactionRetention: ${nanoseconds.fault}` };
  }
  return { kind: "ok", value: settle(mode, nanoseconds, nanoseconds / 1e6) };
}

function settle(mode: string, retentionRevisions: number, retentionMs: number): AutoCompaction {
  if (retentionRevisions <= 0) return { mode: "off" };
  return mode === "revision"
    ? { mode: "revision", retentionRevisions }
    : { mode: "periodic", retentionMs };
}
