import { latin1ToBytes } from "@kvorum/base";
import type {
  RevertAction,
  RevertPlan,
  RevertProblem,
  RevertProgress,
} from "@kvorum/base/keyspace";
import { type GoJson, goJson } from "../../output/go-json.ts";
import type { CtlContext } from "../context.ts";
import { counted, Report, timeText } from "./report.ts";

export interface RevertTarget {
  readonly revision: number;
  readonly plannedAt: number;
  /** With --to-time: the time asked for, and that of the revision, which is 0 if unknown. */
  readonly askedMs?: number;
  readonly timeMs?: number;
}

/** In text, only this many keys to create or update are listed, so that deletions stand out. */
const RESTORED_KEYS_LISTED = 20;

const PROBLEMS: Readonly<Record<RevertProblem, string>> = {
  conflict: "changed since the plan",
  "lease-gone": "its lease is gone",
  "too-large": "too large for a transaction",
};

/**
 * Prints a revert as it goes, so that memory doesn't grow with the keys. JSON is one object:
 *
 *     {"to_revision", ..., "keys": [...], "plan": {...}, "not_written": [...], "result": {...}}
 */
export class RevertReport {
  readonly #report: Report;
  readonly #context: CtlContext;
  #restoredKeys = 0;
  #separator = "";
  hasPlan = false;

  /** @throws CtlError "badFeature" for a format that it doesn't have */
  constructor(context: CtlContext) {
    this.#report = new Report(context);
    this.#context = context;
  }

  begin({ revision, plannedAt, askedMs, timeMs = 0 }: RevertTarget): void {
    const asked = askedMs === undefined ? undefined : timeText(askedMs);
    if (this.#report.isJson) {
      const times = asked && { to_time: asked, revision_time: timeText(timeMs) ?? null };
      const head = goJson({ to_revision: revision, ...(times || {}), planned_at: plannedAt });
      this.#write(`${head.slice(0, -1)},"keys":[`);
      return;
    }
    if (asked !== undefined) {
      const written = timeMs === 0 ? "" : `, written at ${timeText(timeMs)}`;
      this.#report.line(`At ${asked} the store was at revision ${revision}${written}.`);
    }
    this.#report.line(`Reverting from revision ${plannedAt} to revision ${revision}:`);
  }

  key(key: string, action: RevertAction): void {
    const isRestored = action === "create" || action === "update";
    if (this.#report.isJson) this.#item({ key: latin1ToBytes(key), action });
    else if (!isRestored || this.#restoredKeys++ < RESTORED_KEYS_LISTED) {
      const why = action === "skip" ? ` (${PROBLEMS["lease-gone"]})` : "";
      this.#report.line(`  ${action.padEnd(6)} ${this.#name(key)}${why}`);
    }
  }

  plan(plan: RevertPlan): void {
    this.hasPlan = true;
    this.#separator = "";
    if (this.#report.isJson) {
      this.#write(`],"plan":${goJson({ ...plan })},"not_written":[`);
      return;
    }
    const unlisted = this.#restoredKeys - RESTORED_KEYS_LISTED;
    if (unlisted > 0)
      this.#report.line(`  and ${unlisted} more to create or update; -w json lists all`);
    this.#report.line(planText(plan));
  }

  problem(key: string, problem: RevertProblem): void {
    if (this.#report.isJson) this.#item({ key: latin1ToBytes(key), reason: problem });
    else this.#report.line(`  not written: ${this.#name(key)} (${PROBLEMS[problem]})`);
  }

  /** @param resume the command that continues it; undefined if it is finished or can't be */
  end(
    progress: RevertProgress,
    end: { readonly finished: boolean; readonly resume?: string },
  ): void {
    const { written, unchanged, transactions, revision } = progress;
    if (this.#report.isJson) {
      const result = goJson({ ...end, written, unchanged, transactions, revision });
      this.#write(`],${this.hasPlan ? "" : '"not_written":[],'}"result":${result}}\n`);
      return;
    }
    if (written > 0) {
      const how = `${counted(written, "key")} in ${counted(transactions, "transaction")}`;
      this.#report.line(`Reverted ${how}, up to revision ${revision}.`);
    }
    if (unchanged > 0) this.#report.line(`${counted(unchanged, "key")} had the old state already.`);
  }

  #name(key: string): string {
    return this.#report.text(latin1ToBytes(key));
  }

  #item(item: GoJson): void {
    this.#write(this.#separator + goJson(item));
    this.#separator = ",";
  }

  #write(text: string): void {
    this.#context.io.stdout.write(text);
  }
}

export function planText(plan: RevertPlan): string {
  const skipped = plan.skip === 0 ? "" : `, ${plan.skip} skipped`;
  if (plan.transactions === 0) return `Nothing to revert${skipped}.`;
  const keys = `${plan.create} to create, ${plan.update} to update, ${plan.delete} to delete${skipped}`;
  if (plan.transactions === 1) return `Plan: ${keys}, in one transaction.`;
  return `Plan: ${keys}. This needs at least ${plan.transactions} transactions, so it is not atomic.`;
}
