import { afterEach, expect, test, vi } from "vitest";
import { FLAGS as BENCH_FLAGS } from "../bench/src/commands/command-line/flags.ts";
import { helpText as benchHelp } from "../bench/src/commands/command-line/program.ts";
import { flagNames, flagsPage } from "./support/reference/flags-page.ts";
import { metricsPage } from "./support/reference/metrics-page.ts";
import { shippedSources, stringsOf } from "./support/source-texts.ts";

/** The pages in docs/reference are file snapshots of this test, which `--update` rewrites. */

const STALE = "run npm run generate:reference";

afterEach(() => void vi.unstubAllEnvs());

function names(text: string, flag: string): boolean {
  return new RegExp(`--${flag}(?![\\w-])`).test(text);
}

test("docs/reference/flags.md is current", async () => {
  // The bench's help names the npm script that started it.
  vi.stubEnv("npm_lifecycle_event", undefined);
  await expect(flagsPage(), STALE).toMatchFileSnapshot("../docs/reference/flags.md");
});

test("docs/reference/metrics.md is current", async () => {
  await expect(await metricsPage(), STALE).toMatchFileSnapshot("../docs/reference/metrics.md");
});

test("the reference has every flag", () => {
  const page = flagsPage();
  // Only the watchdog of kvorumctl lock gives the first. The others are of the maintainers' `readme`.
  const hidden = ["end-command", "file", "chart"];
  expect(flagNames().filter((flag) => !names(page, flag))).toEqual(hidden);
});

test("the help of each bench command has all its flags", () => {
  const missing = Object.entries(BENCH_FLAGS).flatMap(([flag, { verbs }]) =>
    verbs.filter((verb) => !names(benchHelp(verb), flag)).map((verb) => `${verb} --${flag}`),
  );
  expect(missing).toEqual([]);
});

test("the reference has every kvorum_ metric that the source names", async () => {
  const page = await metricsPage();
  // A name that a template puts together is found by its prefix, and fails: write it out.
  const named = shippedSources()
    .filter(({ text }) => text.includes("kvorum_"))
    .flatMap(stringsOf)
    .flatMap((string) => string.match(/\bkvorum_\w*/g) ?? [])
    .map((name) => name.replace(/(?<=_seconds)_(sum|count)$/, ""));
  expect(named).toContain("kvorum_backup_gaps_total");
  expect(named.filter((name) => !page.includes(`| \`${name}\` |`))).toEqual([]);
});
