import { readdirSync } from "node:fs";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, type TestContext, test } from "vitest";
import { superviseChecks } from "../check/supervisor.ts";
import { type RuleResult, verdictText } from "../check/verdict.ts";
import { PORT_RULES } from "../index.ts";
import {
  FILE_MUTANTS,
  FURTHER_SYNC,
  LEVEL,
  LMDB,
  NOTED,
  SEGMENTS,
  SYNCED_COPY,
  UNEXPLAINED,
} from "./test-file-mutants.ts";
import { MUTANTS, type Mutant, writeMutant } from "./test-mutants.ts";

/** The kit as the subject of a mutation test. That the example itself passes is tested beside it. */

const MACHINE_LACKS = /^this needs|can be mounted/;

const cases = [...MUTANTS, ...FILE_MUTANTS].map(
  (mutant) => [`${mutant.rule} catches: ${mutant.bug}`, mutant] as const,
);

test.for(cases)("%s", { timeout: 400_000 }, async ([, mutant], context) => {
  const { rule, says } = mutant;
  const { rules, seed } = await check(mutant, [rule]);
  const [result] = rules;
  skipIfMachineLacks(result, context);
  expect(result, `KVORUM_SEED=${seed}`).toMatchObject({
    status: "failed",
    reason: expect.stringMatching(says ?? /./),
  });
  // A mutant that is broken in another way than intended would prove nothing.
  if (says === undefined) expect(JSON.stringify(result)).not.toMatch(/is not (defined|a function)/);
});

test.for(NOTED)("$rule only notes: $bug", { timeout: 400_000 }, async (mutant) => {
  const { rules } = await check(mutant, [mutant.rule]);
  const notes = expect.arrayContaining([expect.stringMatching(mutant.says!)]);
  expect(rules).toMatchObject([{ status: "passed", notes }]);
});

test.for(UNEXPLAINED)(
  "$rule is not checked: $bug",
  { timeout: 400_000 },
  async (mutant, context) => {
    const { rules } = await check(mutant, [mutant.rule]);
    skipIfMachineLacks(rules[0], context);
    const reason = expect.stringMatching(mutant.says!);
    expect(rules).toMatchObject([{ status: "not checked", isGap: true, reason }]);
  },
);

test("syncs passes a copy that is synced", { timeout: 400_000 }, async (context) => {
  const { rules } = await check({ engine: SEGMENTS, edits: SYNCED_COPY }, ["syncs"]);
  skipIfMachineLacks(rules[0], context);
  expect(rules).toMatchObject([{ status: "passed" }]);
});

test("failed-sync passes a failure after the commit's own sync", async (context) => {
  const { rules } = await check({ edits: FURTHER_SYNC }, ["failed-sync"]);
  skipIfMachineLacks(rules[0], context);
  expect(rules[0], JSON.stringify(rules)).toMatchObject({ status: "passed" });
});

test.for([LMDB, LEVEL, SEGMENTS])("%s breaks no rule", { timeout: 900_000 }, async (engine) => {
  const ids = PORT_RULES.map(({ id }) => id);
  const verdict = await check({ engine, edits: [] }, ids);
  const gaps = verdict.rules.filter((rule) => rule.status === "not checked" && rule.isGap);
  expect(verdict.verdict, verdictText(verdict)).not.toBe("failed");
  expect(gaps.filter((rule) => !("reason" in rule && MACHINE_LACKS.test(rule.reason)))).toEqual([]);
});

async function check({ edits, engine }: Pick<Mutant, "edits" | "engine">, only: string[]) {
  const scratchDir = scratchDirectory("mutant");
  const backend = writeMutant(scratchDir, edits, engine);
  const options = { backend, scratchDir, seed: undefined, stepTimeoutMs: 100_000, only };
  const verdict = await superviseChecks(options);
  expect(readdirSync(scratchDir).filter((name) => name.startsWith("kvorum-"))).toEqual([]);
  return verdict;
}

function skipIfMachineLacks(result: RuleResult | undefined, { skip }: TestContext): void {
  if (result?.status !== "not checked" || !MACHINE_LACKS.test(result.reason)) return;
  console.log(`skipped: a mutant for the rule ${result.id}: ${result.reason}`);
  skip();
}
