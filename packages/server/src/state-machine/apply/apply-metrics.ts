import type { DecodedProposal, raftinternalpb } from "@kvorum/api";
import type { Metrics } from "../../shared/observe/metrics.ts";
import type { OutcomeHistograms } from "../../shared/observe/server-histograms.ts";
import type { AppliedResponse } from "./applied-response.ts";

/** Receives the entries that were slow to apply. */
export interface SlowApplies {
  /** @param response undefined: the entry was refused */
  slowApply(proposal: DecodedProposal, response: AppliedResponse | undefined, tookMs: number): void;
}

/** Records the metrics of applied entries: their durations, and the TTLs of granted leases. */
export class ApplyMetrics {
  readonly #metrics: Metrics;
  readonly #slowMs: number;
  readonly #log: SlowApplies;
  readonly #byOperation = new Map<string, OutcomeHistograms>();
  #slow = 0;

  constructor(
    { metrics, slowApplyMs }: { readonly metrics: Metrics; readonly slowApplyMs: number },
    log: SlowApplies,
  ) {
    this.#metrics = metrics;
    this.#slowMs = slowApplyMs;
    this.#log = log;
  }

  /** Entries that took longer than --warning-apply-duration. */
  get slow(): number {
    return this.#slow;
  }

  /** @param response undefined: the entry was refused */
  outcome(proposal: DecodedProposal, response: AppliedResponse | undefined, tookMs: number): void {
    const outcomes = this.#outcomesOf(proposal);
    if (response === undefined) outcomes.failed(tookMs / 1000);
    else outcomes.succeeded(tookMs / 1000);
    if (response?.kind === "leaseGrant") this.#metrics.histograms.leaseTtl.observe(response.ttl);
    if (tookMs <= this.#slowMs) return;
    this.#slow++;
    this.#log.slowApply(proposal, response, tookMs);
  }

  #outcomesOf(proposal: DecodedProposal): OutcomeHistograms {
    const operation = operationOf(proposal);
    let outcomes = this.#byOperation.get(operation);
    if (outcomes === undefined) {
      outcomes = this.#metrics.requests.apply(operation);
      this.#byOperation.set(operation, outcomes);
    }
    return outcomes;
  }
}

/** etcd's name for what an entry asks for, such as "Put". */
function operationOf({ put, txn, deleteRange, other }: DecodedProposal): string {
  if (put !== undefined) return "Put";
  if (txn !== undefined) return "Txn";
  if (deleteRange !== undefined) return "DeleteRange";
  for (const [field, request] of Object.entries(other ?? {})) {
    if (isRequest(field) && request !== undefined) return upperFirst(field);
  }
  return "unknown";
}

type Field = keyof raftinternalpb.InternalRaftRequest;

const NO_REQUESTS: readonly Field[] = ["header", "ID"];

function isRequest(field: string): boolean {
  return !(NO_REQUESTS as readonly string[]).includes(field);
}

/** "authUserAdd": "AuthUserAdd" */
function upperFirst(field: string): string {
  return field.charAt(0).toUpperCase() + field.slice(1);
}
