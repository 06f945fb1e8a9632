import { spawnSync } from "node:child_process";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { beforeAll, expect, test } from "vitest";
import { completionScripts } from "./completion-scripts.ts";

/** The scripts in real shells, with a tool that offers what it was asked with. */

let directory: string;

beforeAll(() => {
  directory = scratchDirectory("completion");
  const tool = join(directory, "demo");
  writeFileSync(
    tool,
    `#!/bin/sh
shift
case "$*" in
  "put --load=") printf '%s\\n' '--load=small' '--load=large' ':4' ;;
  "--endpoints a:1,b:2 ge") printf 'get\\tGets a key\\n:4\\n' ;;
  "save ") printf ':0\\n' ;;
esac
`,
  );
  chmodSync(tool, 0o755);
  writeFileSync(join(directory, "a file"), "");
});

function bash(words: readonly string[]): string[] {
  const script = `${completionScripts.bash!("demo")}
COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); __demo_complete; printf '%s\\n' "\${COMPREPLY[@]}"`;
  const env = { PATH: `${directory}:${process.env.PATH}` };
  const ran = spawnSync("bash", ["--norc", "-c", script, "bash", ...words], {
    env,
    cwd: directory,
  });
  expect(ran.stderr.toString()).toBe("");
  return ran.stdout.toString().trim().split("\n");
}

test("bash rejoins the words that it has split before it asks for completions", () => {
  expect(bash(["demo", "--endpoints", "a", ":", "1,b", ":", "2", "ge"])).toEqual(["get"]);
  expect(bash(["demo", "put", "--load", "="])).toEqual(["small", "large"]);
});

test("bash offers files where the tool says so", () => {
  expect(bash(["demo", "save", ""])).toContain("a file");
});
