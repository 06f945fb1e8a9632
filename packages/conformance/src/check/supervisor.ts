import { redactorOf } from "@kvorum/backends";
import { assert, goDuration, messageOf } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { killGroup, Scratch, seedOf, startChild } from "../index.ts";
import type { RuleInfo, RunnerInput, RunnerReport, RunnerResult } from "./runner.ts";
import { conclusionOf, type Outcome, ruleText, type Verdict } from "./verdict.ts";

export interface CheckOptions {
  /** The engine, as `--backend` would name it. */
  readonly backend: string;
  readonly seed: number | undefined;
  readonly scratchDir: string;
  readonly stepTimeoutMs: number;
  /** The ids of the rules to check. Default: all. */
  readonly only?: readonly string[];
  /**
   * Checks first that a new store is empty, even if `only` leaves that rule out. A faulty engine
   * might otherwise write to somebody's real database. The verdict lists that rule only if it
   * fails.
   */
  readonly guardsData?: boolean;
  readonly signal?: AbortSignal;
  /** Called as each rule begins. `number` counts from 1. */
  readonly onRule?: (id: string, number: number, count: number) => void;
  /** Called as each rule of the verdict ends, with its lines of the report. */
  readonly onResult?: (text: string) => void;
}

/**
 * Checks an engine in child processes, so that a crash or a hang becomes a failed rule. When the
 * promise settles, all their processes and mounts are gone.
 * @throws Error if the engine can't be loaded; the signal's reason if it is aborted
 */
export async function superviseChecks(options: CheckOptions): Promise<Verdict> {
  const scratch = await Scratch.create(options.scratchDir).catch((cause: unknown) => {
    const remedy = "give --scratch-dir an existing directory that you may write to";
    throw new Error(`${options.scratchDir} can't be used: ${messageOf(cause)}; ${remedy}`, {
      cause,
    });
  });
  try {
    return await new Supervisor(options, scratch).run();
  } finally {
    await scratch.remove();
  }
}

/** `only` names a rule that doesn't exist. */
export class UnknownRuleError extends Error {}

/** How many rules are checked in parallel. Each keeps about one core busy. */
const RUNNERS = 2;

const HANG_CAUSE = "a call never returns; on a slow machine, raise --step-timeout";
const END_CAUSE = "the engine or its library crashes or exits, or drops a promise";

class Supervisor {
  readonly #options: CheckOptions;
  readonly #scratch: Scratch;
  readonly #seed: number;
  readonly #outcomes = new Map<RuleInfo, Outcome>();
  /** Why no further rule is checked; undefined while checking goes on. */
  #stopReason: string | undefined;

  constructor(options: CheckOptions, scratch: Scratch) {
    this.#options = options;
    this.#scratch = scratch;
    this.#seed = seedOf(options.seed);
  }

  async run(): Promise<Verdict> {
    const { only, guardsData, onRule, onResult } = this.#options;
    const loaded = await this.#runRunner(undefined);
    if (loaded.kind === "failure") throw new Error(loaded.reason);
    assert(loaded.kind === "rules", "a runner without a rule lists them");
    const all = loaded.rules.filter(({ id }) => only?.includes(id) ?? true);
    const ids = loaded.rules.map(({ id }) => id);
    const unknown = only?.find((id) => !ids.includes(id));
    if (unknown !== undefined) {
      throw new UnknownRuleError(
        `--only ${unknown}: there is no such rule; choose from ${ids.join(", ")}`,
      );
    }
    const guard = loaded.rules[0]!;
    const shownIds = all.map(({ id }) => id);
    const record = (rule: RuleInfo, outcome: Outcome): void => {
      this.#outcomes.set(rule, outcome);
      onResult?.(ruleText({ id: rule.id, text: rule.text, ...outcome }, this.#seed, shownIds));
    };
    if (guardsData && !all.includes(guard)) {
      const outcome = await this.#check(guard);
      if (outcome.status === "failed") record(guard, outcome);
    }
    let begun = 0;
    const checkEach = async (queue: RuleInfo[]): Promise<void> => {
      for (let rule = queue.shift(); rule !== undefined; rule = queue.shift()) {
        if (this.#stopReason === undefined) onRule?.(rule.id, ++begun, all.length);
        record(rule, await this.#check(rule));
      }
    };
    await checkEach(all.filter((rule) => rule.isPrecondition));
    const others = all.filter((rule) => !rule.isPrecondition);
    await Promise.all(Array.from({ length: RUNNERS }, () => checkEach(others)));
    if (this.#outcomes.has(guard) && !all.includes(guard)) all.unshift(guard);
    const rules = all.map((rule) => ({
      id: rule.id,
      text: rule.text,
      ...this.#outcomes.get(rule)!,
    }));
    const verdict = conclusionOf(rules);
    return { engine: loaded.engine, seed: this.#seed, verdict, rules, ...(only && { only }) };
  }

  async #check({ id, likelyCause, isPrecondition }: RuleInfo): Promise<Outcome> {
    if (this.#stopReason !== undefined) {
      return { status: "not checked", reason: this.#stopReason, isGap: true };
    }
    const result = await this.#runRunner(id);
    if (result.kind === "outcome") return result.outcome;
    assert(result.kind === "failure", "a runner with a rule checks it");
    this.#stopReason ??=
      result.stopReason ?? (isPrecondition ? `the rule "${id}" failed` : undefined);
    const { check, reason } = result;
    return { status: "failed", check, reason, likelyCause: result.likelyCause ?? likelyCause };
  }

  /** Runs runner.ts until it reports a result, crashes or hangs. Then kills its process group. */
  async #runRunner(rule: string | undefined): Promise<RunnerResult> {
    const { backend, stepTimeoutMs, signal } = this.#options;
    signal?.throwIfAborted();
    let check = "loading the engine";
    let result: RunnerResult | undefined;
    const kill = () => killGroup(runner.pid);
    const hang = (): void => {
      const reason = `the engine hangs: a step took over ${goDuration(stepTimeoutMs)} (--step-timeout)`;
      const stopReason = "the engine hung in another check";
      result ??= { kind: "failure", check, reason, likelyCause: HANG_CAUSE, stopReason };
      kill();
    };
    let watchdog = nodeClock.after(stepTimeoutMs, hang);
    const script = new URL("./runner.ts", import.meta.url);
    const input: RunnerInput = { backend, rule, seed: this.#seed, scratch: this.#scratch.path };
    const runner = startChild<RunnerReport>(script, {
      input,
      leadsGroup: true,
      onReport(report) {
        watchdog.clear();
        watchdog = nodeClock.after(stepTimeoutMs, hang);
        if (report.kind === "progress") {
          check = report.check;
        } else {
          result ??= report;
          kill();
        }
      },
    });
    const release = this.#scratch.guardGroup(runner.pid);
    signal?.addEventListener("abort", kill);
    const how = await runner.ended.finally(() => watchdog.clear());
    signal?.removeEventListener("abort", kill);
    kill();
    release();
    signal?.throwIfAborted();
    const reason = `the engine's process ${redactorOf(backend)?.(how) ?? how}`;
    return (
      result ?? { kind: "failure", check, reason, likelyCause: END_CAUSE, stopReason: undefined }
    );
  }
}
