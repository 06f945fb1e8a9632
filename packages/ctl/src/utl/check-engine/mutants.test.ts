import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { superviseChecks } from "./supervisor.js";
import { MUTANTS, writeMutant } from "./test-mutants.js";

/** The kit as the subject of a mutation test. That the example itself passes is tested beside it. */

const cases = MUTANTS.map((mutant) => [`${mutant.rule} catches: ${mutant.bug}`, mutant] as const);

test.for(cases)("%s", { timeout: 400_000 }, async ([, { rule, edits, says }], { skip }) => {
  const scratchDir = mkdtempSync(join(tmpdir(), "kvorum-mutant-"));
  onTestFinished(() => rmSync(scratchDir, { recursive: true }));
  const backend = writeMutant(scratchDir, edits);
  const options = { backend, scratchDir, seed: undefined, stepTimeoutMs: 100_000, only: [rule] };
  const { rules, seed } = await superviseChecks(options);
  const [result] = rules;
  if (result?.status === "not checked" && /^this needs|can be mounted/.test(result.reason)) {
    console.log(`skipped: a mutant for the rule ${rule}: ${result.reason}`);
    skip();
  }
  expect(result, `KVORUM_SEED=${seed}`).toMatchObject({
    status: "failed",
    reason: expect.stringMatching(says ?? /./),
  });
  // A mutant that is broken in another way than intended would prove nothing.
  if (says === undefined) expect(JSON.stringify(result)).not.toMatch(/is not (defined|a function)/);
  expect(readdirSync(scratchDir).filter((name) => name.startsWith("kvorum-"))).toEqual([]);
});
