import { appendFileSync } from "node:fs";
import type { Reporter, TestModule } from "vitest/node";

/**
 * Ends a run with the tests that it skipped and the reasons that were printed, which are lost in a
 * long output. If KVORUM_TEST_SKIPS names a file, the list is appended there instead.
 */
export class ListSkips implements Reporter {
  readonly #reasons = new Set<string>();

  onUserConsoleLog({ content }: { readonly content: string }): void {
    for (const line of content.split("\n")) {
      if (/^(conformance: )?skipped\b|^not checked/.test(line)) this.#reasons.add(line);
    }
  }

  onTestRunEnd(files: readonly TestModule[]): void {
    const counts = files.flatMap(({ relativeModuleId, children }) => {
      const { length } = [...children.allTests("skipped")];
      return length === 0 ? [] : [`${relativeModuleId}: ${length} skipped`];
    });
    const lines = [...counts.sort(), ...[...this.#reasons].sort()];
    if (lines.length === 0) lines.push("nothing");
    const text = `Skipped in Node ${process.versions.node}:\n  ${lines.join("\n  ")}\n`;
    const path = process.env.KVORUM_TEST_SKIPS;
    if (path) appendFileSync(path, text);
    else console.log(text);
  }
}
