import type { kvorumpb } from "@kvorum/api";
import type { MetricFamily } from "./metric-family.ts";

export interface CertificateFacts {
  /** The certificates and CAs in use; absent without TLS. */
  readonly certificates?: readonly Omit<kvorumpb.Certificate, "path" | "isExpiring">[] | undefined;
}

/** A renewal keeps the labels, so that it continues the series. */
export function certificateFamilies(facts: () => CertificateFacts): MetricFamily[] {
  const family = (name: string, help: string, field: "notBeforeMs" | "notAfterMs") => ({
    name,
    help,
    type: "gauge" as const,
    samples: () =>
      (facts().certificates ?? []).map((one) => ({
        labels: { flag: one.flag, position: String(one.position), subject: one.subject },
        value: one[field] / 1000,
      })),
  });
  return [
    family(
      "kvorum_certificate_not_after_timestamp_seconds",
      "End of each certificate and CA in use, by its file's flag and its position there; seconds since the epoch.",
      "notAfterMs",
    ),
    family(
      "kvorum_certificate_not_before_timestamp_seconds",
      "Start of each certificate and CA in use, seconds since the epoch.",
      "notBeforeMs",
    ),
  ];
}
