import type { Labels, MetricFamily } from "./metric-family.ts";

/** Why a store is corrupt, is being repaired, or was; each is absent if it does not apply. */
export interface RepairFacts {
  /** The error, while the member serves from a corrupt store. */
  readonly corruption?: string | undefined;
  /** The reason, while a start repairs the store. */
  readonly repairing?: string | undefined;
  readonly lastRepair?: { readonly reason: string; readonly source: string } | undefined;
}

/** The metrics that carry these texts as labels. The web console shows them. */
export function repairFamilies(facts: () => RepairFacts): MetricFamily[] {
  const family = (name: string, help: string, labelsOf: () => Labels | undefined) => ({
    name,
    help,
    type: "gauge" as const,
    samples() {
      const labels = labelsOf();
      return labels === undefined ? [] : [{ labels, value: 1 }];
    },
  });
  return [
    family(
      "kvorum_store_corruption_info",
      "1, labelled with the error, while the member serves from a corrupt store.",
      () => labelled("error", facts().corruption),
    ),
    family(
      "kvorum_repair_in_progress",
      "1, labelled with the reason, while a start repairs the store; absent otherwise.",
      () => labelled("reason", facts().repairing),
    ),
    family(
      "kvorum_last_repair_info",
      "1, labelled with the reason and the source of the last repair; absent before the first.",
      () => {
        const last = facts().lastRepair;
        return last && { reason: publicReason(last.reason), source: last.source };
      },
    ),
  ];
}

/**
 * A corruption error for endpoints that need no authentication. It drops the bytes that an error
 * quotes, which may be a key or a user's name.
 */
export function publicReason(error: string): string {
  return error.replace(/(record|KeyValue):? [0-9a-f]+\b/g, "$1");
}

function labelled(name: string, reason: string | undefined): Labels | undefined {
  return reason === undefined ? undefined : { [name]: publicReason(reason) };
}
