import { BaseSequencer, type TestSpecification } from "vitest/node";
import { type Tier, tierOf } from "./tiers.ts";

const ORDER: readonly Tier[] = ["kit", "guard", "sample", "quick"];

/**
 * Starts the slowest tiers of each group first, since a slow file that started last would run alone
 * in the end. Vitest knows what takes long only where it has run before.
 */
export class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) => ORDER.indexOf(tierOf(moduleId));
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}
