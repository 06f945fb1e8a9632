import type { Labels, MetricFamily, MetricType } from "./metric-family.ts";

/** One limit of --limits-file. */
interface LimitUse {
  readonly labels: Labels;
  readonly max: number;
  /** Undefined while a prefix's keys are being counted. */
  readonly used: number | undefined;
  readonly refusals: number;
  readonly delays: number;
  readonly isRate: boolean;
}

export interface LimitsReport {
  readonly isFileValid: boolean;
  readonly uses: readonly LimitUse[];
}

export interface LimitFacts {
  /** Absent without --limits-file. */
  readonly limits?: LimitsReport | undefined;
}

/** The metrics of --limits-file. They have series for the file's entries, and none for each client. */
export function limitFamilies(facts: () => LimitFacts): MetricFamily[] {
  // biome-ignore format: a table reads best as rows.
  const rows: readonly (readonly [string, MetricType, (use: LimitUse) => number | undefined, string])[] = [
    ["kvorum_limit", "gauge", (use) => use.max, "A limit of --limits-file, by prefix or client and by its name there."],
    ["kvorum_limit_used", "gauge", (use) => use.used, "Use of a limit at this member: of a rate in the last second, and of \"*\" by its busiest client."],
    ["kvorum_limit_refusals_total", "counter", (use) => use.refusals, "Requests that a limit has refused."],
    ["kvorum_limit_delays_total", "counter", (use) => (use.isRate ? use.delays : undefined), "Requests that had to wait for a rate."],
  ];
  const valid: MetricFamily = {
    name: "kvorum_limits_file_valid",
    help: "0 while --limits-file can't be used and the former limits stay; absent without the flag.",
    type: "gauge",
    samples() {
      const { limits } = facts();
      return limits === undefined ? [] : [{ labels: {}, value: limits.isFileValid ? 1 : 0 }];
    },
  };
  const families = rows.map(([name, type, read, help]) => ({
    name,
    help,
    type,
    samples: () =>
      (facts().limits?.uses ?? []).flatMap((use) => {
        const value = read(use);
        return value === undefined ? [] : [{ labels: use.labels, value }];
      }),
  }));
  return [...families, valid];
}
