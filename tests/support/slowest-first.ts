import { relative } from "node:path";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { WHOLE_CPU_SECONDS } from "./test-costs.js";
import { costOf } from "./tiers.js";

/**
 * Starts the slowest files of each group first, since one that started last would run alone in the
 * end. Vitest knows what takes long only where it has run before.
 */
export class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const whole = process.env.KVORUM_TEST_SAMPLE ? {} : WHOLE_CPU_SECONDS;
    const cost = ({ moduleId }: TestSpecification) => {
      const file = relative(this.ctx.config.root, moduleId);
      return whole[file] ?? costOf(file);
    };
    return (await super.sort(files)).sort((a, b) => cost(b) - cost(a));
  }
}
