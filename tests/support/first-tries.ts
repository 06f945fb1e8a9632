import { inspect } from "node:util";
import type { Reporter, TestCase } from "vitest/node";

/** Prints why a test failed that passed its second try. Vitest says only that it was tried again. */
export class FirstTries implements Reporter {
  onTestCaseResult(test: TestCase): void {
    const { state, errors = [] } = test.result();
    if (state !== "passed") return;
    for (const { stack, message, cause } of errors) {
      console.log(`FAILED AT FIRST ${test.module.relativeModuleId} > ${test.fullName}`);
      console.log(stack ?? message, cause === undefined ? "" : `\nCaused by ${inspect(cause)}`);
    }
  }
}
