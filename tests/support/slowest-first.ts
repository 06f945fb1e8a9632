import { BaseSequencer, type TestSpecification } from "vitest/node";

const ORDER = [".kit.test.ts", ".slow.test.ts", ".test.ts"];

/**
 * Starts the slow files first, since one that started last would run alone in the end. Vitest knows
 * what takes long only where it has run before.
 */
export class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) =>
      ORDER.findIndex((ending) => moduleId.endsWith(ending));
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}
