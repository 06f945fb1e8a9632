// The child process that loads the engine and checks one rule. The engine may crash or hang it, so
// it reports each step to the supervisor. The supervisor kills it after it has reported its result.

import { BackendError, loadEngine, redactorOf, shownBackend } from "@kvorum/backends";
import { messageOf, stackOf } from "@kvorum/base";
import { withManualPaths, withSourceLines } from "@kvorum/base/node";
import {
  ConformanceContext,
  childInput,
  PORT_RULES,
  type Rule,
  report,
  Skipped,
  Violation,
} from "../index.ts";
import { MEMBER_RULES } from "../member/member-rules.ts";
import type { Outcome } from "./verdict.ts";

export interface RunnerInput {
  readonly backend: string;
  readonly seed: number;
  readonly scratch: string;
  /** The rule's id. Without one, the runner only loads the engine and lists the rules. */
  readonly rule: string | undefined;
}

export type RuleInfo = Omit<Rule, "define">;

export type RunnerResult =
  | { readonly kind: "rules"; readonly engine: string; readonly rules: readonly RuleInfo[] }
  /** The rule has passed, or was not checked. */
  | { readonly kind: "outcome"; readonly outcome: Outcome }
  | {
      readonly kind: "failure";
      readonly check: string;
      readonly reason: string;
      /** Replaces the rule's usual cause, if the failure points to a more specific one. */
      readonly likelyCause: string | undefined;
      readonly stopReason: string | undefined;
    };

export type RunnerReport = RunnerResult | { readonly kind: "progress"; readonly check: string };

const { backend, seed, scratch, rule: id } = childInput<RunnerInput>();
const say = report<RunnerReport>;
let check = "loading the engine";
const onProgress = () => say({ kind: "progress", check });
const notes = new Set<string>();
const onNote = (note: string) => notes.add(redacted(note));
const context = new ConformanceContext({ engine: backend, seed, scratch, onProgress, onNote });
let redact = redactorOf(backend);

process.on("uncaughtException", (error) => {
  const cause = "the engine throws in a callback, or leaves a rejected promise unhandled";
  fail(`uncaught exception: ${stackOf(error)}`, cause);
});
await run().then(say, (error: unknown) => fail(reasonOf(error), causeOf(error)));

async function run(): Promise<RunnerResult> {
  const engine = await loadEngine(backend);
  redact = redactorOf(backend, engine);
  const rules = [...PORT_RULES, ...MEMBER_RULES];
  const rule = rules.find((each) => each.id === id);
  if (rule === undefined) return { kind: "rules", engine: shownBackend(backend, engine), rules };
  return { kind: "outcome", outcome: await checkRule(rule) };
}

/** A rule is passed only if every one of its checks has run. */
async function checkRule(rule: Rule): Promise<Outcome> {
  let outcome: Outcome = { status: "passed" };
  for (const each of context.checksOf(rule)) {
    check = each.name;
    onProgress();
    try {
      await each.run();
    } catch (error) {
      if (!(error instanceof Skipped)) throw error;
      outcome = { status: "not checked", reason: redacted(error.message), isGap: error.isGap };
    }
  }
  return notes.size === 0 ? outcome : { ...outcome, notes: [...notes] };
}

/**
 * The likely cause of a failure; undefined to use the rule's own. A rule's cause explains wrong
 * results, so it doesn't fit an error that the engine threw.
 */
function causeOf(error: unknown): string | undefined {
  if (error instanceof Violation) return error.likelyCause;
  if (!(error instanceof BackendError)) return undefined;
  return error.code === "LOCKED"
    ? "close does not release a lock, or `module` is set, which opens the store twice"
    : "a valid call fails with the error above";
}

/**
 * The error's message. For a programming error such as a TypeError, it adds the top stack frames,
 * which locate the bug in the engine's code.
 */
function reasonOf(error: unknown): string {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    if (!["TypeError", "RangeError", "ReferenceError"].includes(cause.name)) continue;
    const frames = (cause.stack ?? "").split("\n").filter((line) => /^\s+at /.test(line));
    return [messageOf(error), ...frames.slice(0, 3)].join("\n");
  }
  return messageOf(error);
}

function redacted(text: string): string {
  return redact?.(text) ?? text;
}

function fail(reason: string, likelyCause: string | undefined): void {
  const text = withManualPaths(withSourceLines(redacted(reason))).trim();
  say({ kind: "failure", check, reason: text, likelyCause, stopReason: context.stopReason });
}
