import { relative } from "node:path";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { costOf } from "./tiers.js";

/**
 * Starts the slowest files of each group first, since one that started last would run alone in the
 * end. Vitest knows what takes long only where it has run before.
 */
export class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const cost = ({ moduleId }: TestSpecification) =>
      costOf(relative(this.ctx.config.root, moduleId));
    return (await super.sort(files)).sort((a, b) => cost(b) - cost(a));
  }
}
