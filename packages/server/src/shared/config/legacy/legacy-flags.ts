/**
 * The flags of etcd 3.4 to 3.6 that 3.7 removed, and what replaces each. Source: etcdmain/config.go
 * and embed/config.go of those releases.
 */
import type { GateName } from "../feature-gates.ts";
import type { FlagValueResult } from "../flag-value.ts";
import { type Flag, type FlagName, flagNamed } from "../flags.ts";

export type Successor =
  | { readonly kind: "flag"; readonly name: FlagName }
  | { readonly kind: "gate"; readonly name: GateName }
  /** --debug, which became a value of --log-level. */
  | { readonly kind: "debug" }
  /** With a `refusal`, the flag may only be empty or "off". Without one, any value is harmless. */
  | { readonly kind: "none"; readonly refusal?: string };

export interface LegacyFlag extends Flag {
  readonly successor: Successor;
}

/** A legacy flag as the user gave it. */
export interface LegacySetting {
  readonly flag: LegacyFlag;
  /** "--debug", "ETCD_DEBUG" or "debug". */
  readonly written: string;
  readonly source: "flag" | "variable" | "file";
  readonly parsed: FlagValueResult;
}

function row(name: string, type: Flag["type"], successor: Successor): LegacyFlag {
  return { ...flagNamed("name"), name, yaml: name, type, default: "", successor };
}

const renamed = (old: string, name: FlagName) =>
  row(old, flagNamed(name).type, { kind: "flag", name });
const graduated = (name: FlagName) => renamed(`experimental-${name}`, name);
const gate = (old: string, name: GateName) =>
  row(`experimental-${old}`, "bool", { kind: "gate", name });
const removed = (name: string, refusal: string) => row(name, "string", { kind: "none", refusal });
const obsolete = (name: string, type: Flag["type"]) => row(name, type, { kind: "none" });

/** In the order of translation: a setting comes after those that it needs. */
export const legacyFlags: readonly LegacyFlag[] = [
  gate("compact-hash-check-enabled", "CompactHashCheck"),
  gate("enable-lease-checkpoint", "LeaseCheckpoint"),
  gate("enable-lease-checkpoint-persist", "LeaseCheckpointPersist"),
  gate("initial-corrupt-check", "InitialCorruptCheck"),
  gate("stop-grpc-service-on-defrag", "StopGRPCServiceOnDefrag"),
  gate("txn-mode-write-with-shared-buffer", "TxnModeWriteWithSharedBuffer"),

  graduated("backend-bbolt-freelist-type"),
  graduated("bootstrap-defrag-threshold-megabytes"),
  graduated("compact-hash-check-time"),
  graduated("compaction-batch-limit"),
  graduated("compaction-sleep-interval"),
  graduated("corrupt-check-time"),
  graduated("distributed-tracing-address"),
  graduated("distributed-tracing-instance-id"),
  graduated("distributed-tracing-sampling-rate"),
  graduated("distributed-tracing-service-name"),
  graduated("downgrade-check-time"),
  graduated("enable-distributed-tracing"),
  graduated("memory-mlock"),
  graduated("peer-skip-client-san-verification"),
  { ...graduated("snapshot-catchup-entries"), yaml: "experimental-snapshot-catch-up-entries" },
  graduated("warning-apply-duration"),
  graduated("warning-unary-request-duration"),
  graduated("watch-progress-notify-interval"),

  row("debug", "bool", { kind: "debug" }),
  renamed("log-output", "log-outputs"),

  removed("discovery", "leave it out; to found a cluster, use --discovery-endpoints"),
  removed("experimental-enable-v2v3", "--enable-v2 serves the v2 API from the v3 store"),
  removed("proxy", "run etcd's own grpc-proxy or gateway in front of Kvorum"),
  obsolete("discovery-proxy", "string"),
  obsolete("log-package-levels", "string"),
  obsolete("next-cluster-version-compatible", "bool"),
  obsolete("proxy-dial-timeout", "uint"),
  obsolete("proxy-failure-wait", "uint"),
  obsolete("proxy-read-timeout", "uint"),
  obsolete("proxy-refresh-interval", "uint"),
  obsolete("proxy-write-timeout", "uint"),
];

/** The others have no variable or key: those get the warning of any unknown name. */
export const translatedFlags = legacyFlags.filter(({ successor }) => successor.kind !== "none");

export function findLegacyFlag(name: string): LegacyFlag | undefined {
  return legacyFlags.find((flag) => flag.name === name);
}
