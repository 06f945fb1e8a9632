/** The result of `check-engine`. `-w json` prints it as it is. */
export interface Verdict {
  /** The engine as the user named it, without secrets. */
  readonly engine: string;
  readonly seed: number;
  /** "incomplete" means that no rule failed, but one that applies could not be checked here. */
  readonly verdict: "passed" | "failed" | "incomplete";
  readonly rules: readonly RuleResult[];
  /** The rules that `--only` named. The verdict says nothing of the others. */
  readonly only?: readonly string[];
}

export type RuleResult = { readonly id: string; readonly text: string } & Outcome;

export type Outcome = Status & {
  /** What the engine could do better, though a member is safe with it. */
  readonly notes?: readonly string[];
};

type Status =
  | { readonly status: "passed" }
  | { readonly status: "not checked"; readonly reason: string; readonly isGap: boolean }
  | {
      readonly status: "failed";
      readonly check: string;
      readonly reason: string;
      readonly likelyCause: string;
    };

export function conclusionOf(rules: readonly RuleResult[]): Verdict["verdict"] {
  if (rules.some(({ status }) => status === "failed")) return "failed";
  return rules.some((rule) => rule.status === "not checked" && rule.isGap)
    ? "incomplete"
    : "passed";
}

const STATUS_COLUMNS = 13;

/** The lines for one rule. @param ids those of all rules in the report, to align its columns */
export function ruleText(rule: RuleResult, seed: number, ids: readonly string[]): string {
  const idColumns = Math.max(rule.id.length, ...ids.map((id) => id.length)) + 2;
  const status = rule.status === "failed" ? "FAILED" : rule.status;
  const head = status.padEnd(STATUS_COLUMNS) + rule.id.padEnd(idColumns);
  const details =
    rule.status === "failed"
      ? [
          `check: ${rule.check}`,
          ...rule.reason.split("\n"),
          `likely cause: ${rule.likelyCause}`,
          `repeat with --only ${rule.id} --seed ${seed}`,
        ]
      : (rule.notes ?? []).map((note) => `note: ${note}`);
  return [
    head + (rule.status === "not checked" ? rule.reason : rule.text),
    ...details.map((line) => " ".repeat(STATUS_COLUMNS) + line),
  ].join("\n");
}

export function verdictText(verdict: Verdict): string {
  const { rules, seed } = verdict;
  const ids = rules.map(({ id }) => id);
  return [...rules.map((rule) => ruleText(rule, seed, ids)), conclusionText(verdict)].join("\n");
}

/** What follows the rules' lines. */
export function conclusionText({ engine, seed, verdict, rules, only }: Verdict): string {
  const idsOf = (status: Outcome["status"]) =>
    rules.filter((rule) => rule.status === status).map(({ id }) => id);
  const failed = idsOf("failed");
  const counts =
    `${idsOf("passed").length} passed, ${failed.length} failed, ` +
    `${idsOf("not checked").length} not checked; seed ${seed}`;
  const conclusion = {
    passed: `PASSED: ${engine} broke no rule`,
    failed: `FAILED: ${engine} broke ${failed.join(", ")}`,
    incomplete: `INCOMPLETE: ${engine} broke no rule, but some that apply were not checked`,
  }[verdict];
  const durability = rules.find(({ id }) => id === "durability");
  const warning =
    durability?.status === "not checked"
      ? [`Durability was not checked: ${durability.reason}.`]
      : [];
  if (only !== undefined) warning.unshift("The rules that --only leaves out were not checked.");
  return ["", ...warning, `${conclusion} (${counts}).`].join("\n");
}
