import { appendFileSync } from "node:fs";
import { relative } from "node:path";
import type { Reporter, SerializedError, TestModule } from "vitest/node";

/** An error's message may hold a member's whole log. */
const MAX_MESSAGE_CHARACTERS = 300;

/**
 * Ends a run with the tests that it skipped, the reasons that were printed, and then the tests that
 * failed. All of these are lost in a long output, of which CI may keep only the end. If
 * KVORUM_TEST_SUMMARY names a file, the summary is appended there instead.
 */
export class RunSummary implements Reporter {
  readonly #reasons = new Set<string>();

  onUserConsoleLog({ content }: { readonly content: string }): void {
    for (const line of content.split("\n")) {
      if (/^(conformance: )?skipped\b|^not checked/.test(line)) this.#reasons.add(line);
    }
  }

  onTestRunEnd(files: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    const skips = [...countSkips(files).sort(), ...[...this.#reasons].sort()];
    const failures = [
      ...files.flatMap(failuresIn),
      ...unhandled.map((error) => describeFailure(`unhandled in ${fileOf(error)}`, error)),
    ];
    const text =
      section(`Skipped in Node ${process.versions.node}`, skips) + section("Failed", failures);
    const path = process.env.KVORUM_TEST_SUMMARY;
    if (path) appendFileSync(path, text);
    else console.log(text);
  }
}

/** Vitest notes on an unhandled error which file was running. A crash of its worker has none. */
function fileOf({ VITEST_TEST_PATH: path }: SerializedError): string {
  return typeof path === "string" ? relative(process.cwd(), path) : "vitest";
}

function section(title: string, lines: readonly string[]): string {
  return `${title}:\n  ${lines.join("\n  ") || "nothing"}\n`;
}

function countSkips(files: readonly TestModule[]): string[] {
  return files.flatMap(({ relativeModuleId, children }) => {
    const { length } = [...children.allTests("skipped")];
    return length === 0 ? [] : [`${relativeModuleId}: ${length} skipped`];
  });
}

/** The first error of each test, and of each file or suite whose import or hook has failed. */
function failuresIn(file: TestModule): string[] {
  const { relativeModuleId: name, children } = file;
  const inHooks = [file, ...children.allSuites()].flatMap((suite) => suite.errors().slice(0, 1));
  return [
    ...inHooks.map((error) => describeFailure(name, error)),
    ...[...children.allTests("failed")].map((test) =>
      describeFailure(`${name} > ${test.fullName}`, test.result().errors?.[0]),
    ),
  ];
}

function describeFailure(name: string, error: SerializedError | undefined): string {
  const message = String(error?.message).replace(/\s+/g, " ").slice(0, MAX_MESSAGE_CHARACTERS);
  const frame = error?.stacks?.find(({ file }) => file.endsWith(".test.ts")) ?? error?.stacks?.[0];
  const place = frame ? ` (${relative(process.cwd(), frame.file)}:${frame.line})` : "";
  return `${name}: ${message}${place}`;
}
