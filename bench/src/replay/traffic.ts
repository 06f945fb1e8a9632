import { decodeText } from "@kvorum/base";
import { BenchError } from "../bench-error.js";
import type { History } from "./history.js";

/** What clients do beside their writes, which no snapshot tells. */
export interface Traffic {
  readonly readsPerWrite: number;
  /** How many watchers get the event of a change, on average. */
  readonly eventsPerChange: number;
  readonly watchers: number;
}

/** Each watcher gets a stream of its own. */
const WATCHERS_MAX = 10_000;

/**
 * Reads the `/metrics` page of etcd or Kvorum. Reads are counted by their calls, since
 * `etcd_mvcc_range_total` also counts those within transactions.
 * @throws BenchError "USAGE"
 */
export function trafficOf(file: Buffer, path: string): Traffic {
  const refuse = (reason: string): never => {
    const remedy = "Save the page of a member that clients use: curl http://HOST:2379/metrics";
    throw new BenchError("USAGE", `--metrics ${path} ${reason}. ${remedy}`);
  };
  const decoded = decodeText(file);
  const page = decoded.kind === "text" ? decoded.text : refuse(decoded.message);
  const sum = (name: string, labels = ""): number => {
    const samples = page.matchAll(new RegExp(`^${name}(\\{.*\\})? +(\\S+)`, "gm"));
    const all = [...samples].map(([, own = "", value]) => (own.match(labels) ? Number(value) : 0));
    const isUsable = all.length > 0 && all.every((value) => value >= 0 && value < Infinity);
    return isUsable ? all.reduce((a, b) => a + b) : refuse(`has no number for ${name}`);
  };
  const calls = (methods: string) => sum("grpc_server_started_total", `grpc_method="(${methods})"`);
  const writes = calls("Txn|Put|DeleteRange");
  const changes = sum("etcd_mvcc_put_total") + sum("etcd_mvcc_delete_total");
  if (writes === 0 || changes === 0) refuse("counts no write of a client");
  return {
    readsPerWrite: calls("Range|RangeStream") / writes,
    eventsPerChange: sum("etcd_debugging_mvcc_events_total") / changes,
    watchers: Math.min(WATCHERS_MAX, sum("etcd_debugging_mvcc_watcher_total")),
  };
}

/** A kind of key: up to the second slash, as in "/registry/pods/", or the first, or one byte. */
const KIND = /^\/?(?:[^/]+\/){1,2}|^./s;
/** Most of an API server's watchers are of kinds that never change. */
const IDLE_PREFIX = "/kvorum-bench/idle/";

/**
 * The prefix of each watcher. The busiest kinds of keys get one after the other, until the events
 * are as many as the traffic says; the other watchers stay idle.
 */
export function watchedPrefixes({ steps }: History, traffic: Traffic): string[] {
  const changes = new Map<string, number>();
  const names = steps.flat().map(({ name }) => name);
  for (const name of names) {
    const prefix = KIND.exec(name)![0];
    changes.set(prefix, (changes.get(prefix) ?? 0) + 1);
  }
  const kinds = [...changes].sort(([, a], [, b]) => b - a);
  let missingEvents = traffic.eventsPerChange * names.length;
  return Array.from({ length: traffic.watchers }, (_, i) => {
    const [prefix, events] = kinds[i % kinds.length]!;
    if (missingEvents < events / 2) return IDLE_PREFIX;
    missingEvents -= events;
    return prefix;
  });
}
