import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Files that take a minute or more, the longest first. One that began last would run alone in the end. */
const SLOWEST = [
  "cluster/snapshot-install",
  "e2e/kill",
  "integration/differential",
  "cluster/small-limits",
  "cluster/slow-member",
  "cluster/faults",
  "cluster/certificates",
  "package/install",
  "e2e/power-loss",
];

/** The order of the tests of processes. Vitest knows what took long only where it ran before. */
export class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const slowest = SLOWEST.flatMap((name) =>
      sorted.filter(({ moduleId }) => moduleId.endsWith(`/tests/${name}.test.ts`)),
    );
    return [...slowest, ...sorted.filter((file) => !slowest.includes(file))];
  }
}
