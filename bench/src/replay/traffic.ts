import { decodeText } from "@kvorum/base";
import { BenchError } from "../bench-error.ts";
import type { ChangeLog } from "./change-log.ts";

/** What clients do beside their writes, which no snapshot tells. */
export interface Traffic {
  readonly readsPerWrite: number;
  readonly leaseCallsPerWrite: LeaseCalls;
  /** How many watchers get the event of a change, on average. */
  readonly eventsPerChange: number;
  readonly watchers: number;
  /** The fraction of all requests that each method has which is not replayed, largest first. */
  readonly leftOut: readonly (readonly [method: string, fraction: number])[];
}

export interface LeaseCalls {
  readonly grants: number;
  readonly renewals: number;
  /** At most as many as the grants. */
  readonly revocations: number;
}

const WRITES = ["Txn", "Put", "DeleteRange"];
/** Counted by their calls, since `etcd_mvcc_range_total` also counts reads within transactions. */
const READS = ["Range", "RangeStream"];
const REPLAYED = [...WRITES, ...READS, "Compact", "LeaseGrant", "LeaseKeepAlive", "LeaseRevoke"];
/** One call of these carries many requests. */
const STREAMS = ["LeaseKeepAlive", "Watch"];

/**
 * Reads what etcd or Kvorum serves at `/metrics`. The traffic also depends on the change log, which
 * takes much longer to read, so a wrong file is refused before that.
 * @throws BenchError "USAGE"
 */
export function readTraffic(file: Buffer, path: string): (changeLog: ChangeLog) => Traffic {
  const refuse = (reason: string): never => {
    const remedy = "Save the page of a member that clients use: curl http://HOST:2379/metrics";
    throw new BenchError("USAGE", `--metrics ${path} ${reason}. ${remedy}`);
  };
  const decoded = decodeText(file);
  const exposition = decoded.kind === "text" ? decoded.text : refuse(decoded.message);
  const samples = (name: string, { isOptional = false } = {}) => {
    const all = [...exposition.matchAll(new RegExp(`^${name}(\\{.*\\})? +(\\S+)`, "gm"))].map(
      ([, labels = "", value]) => [/grpc_method="(\w+)"/.exec(labels)?.[1] ?? "", +value!] as const,
    );
    const isUsable = all.every(([, value]) => value >= 0 && value < Infinity);
    return isUsable && (isOptional || all.length > 0) ? all : refuse(`has no number for ${name}`);
  };
  const requests = [
    ...samples("grpc_server_started_total").filter(([method]) => !STREAMS.includes(method)),
    ...samples("grpc_server_msg_received_total", { isOptional: true }).filter(([method]) =>
      STREAMS.includes(method),
    ),
  ];
  const calls = (...methods: string[]) => sum(requests.filter(([one]) => methods.includes(one)));
  const writes = calls(...WRITES);
  const puts = sum(samples("etcd_mvcc_put_total"));
  const deleteCalls = sum(samples("etcd_mvcc_delete_total"));
  if (writes === 0 || puts === 0) refuse("counts no write of a client");
  const events = sum(samples("etcd_debugging_mvcc_events_total"));
  const watchers = sum(samples("etcd_debugging_mvcc_watcher_total"));
  const revocations = Math.min(calls("LeaseRevoke"), calls("LeaseGrant"));
  const others = [...new Set(requests.map(([method]) => method))]
    .filter((method) => !REPLAYED.includes(method))
    .map((method) => [method, calls(method)] as const);
  return (changeLog) => ({
    readsPerWrite: calls(...READS) / writes,
    leaseCallsPerWrite: {
      grants: calls("LeaseGrant") / writes,
      renewals: calls("LeaseKeepAlive") / writes,
      revocations: revocations / writes,
    },
    eventsPerChange: events / (puts + deletedKeys({ puts, deleteCalls }, changeLog)),
    watchers,
    leftOut: [...others, ["LeaseRevoke", calls("LeaseRevoke") - revocations] as const]
      .filter(([, count]) => count > 0)
      .map(([method, count]) => [method, count / sum(requests)] as const)
      .sort(([, a], [, b]) => b - a),
  });
}

function sum(samples: readonly (readonly [string, number])[]): number {
  return samples.reduce((total, [, value]) => total + value, 0);
}

/**
 * Estimates how many keys were deleted. No metric counts them: `etcd_mvcc_delete_total` counts calls
 * of DeleteRange, whether they delete many keys or none (etcd's mvcc/metrics_txn.go).
 *
 * The change log gives two estimates, of which the lower is taken. The one from the puts is too
 * high if the change log caught a clean-up. The one from the calls is too high if calls found no
 * key, or if a revision has several calls, as that of a revoked lease has.
 */
function deletedKeys(counts: { puts: number; deleteCalls: number }, { mix }: ChangeLog): number {
  if (mix.deletions === 0) return 0;
  return Math.min(
    (counts.puts * mix.deletions) / mix.puts,
    (counts.deleteCalls * mix.deletions) / mix.deletingRevisions,
  );
}
