import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runProgram } from "@kvorum/base/testing";
import { afterAll, expect, test } from "vitest";
import { startKvorum } from "../support/processes.ts";

/** The page on the client, compiled as one program and run: it prints what its comments say. */

const root = fileURLToPath(new URL("../..", import.meta.url));
const ignored = join(root, ".kvorum");
mkdirSync(ignored, { recursive: true });
// Inside the package, "kvorum/client" names the built client and the types that users get.
const directory = mkdtempSync(join(ignored, "client-page-"));
afterAll(() => rmSync(directory, { recursive: true }));

const STRICT = ["--strict", "--module", "nodenext", "--target", "es2023", "--types", "node"];

test("the examples of the page on the client compile, run and print what they say", async () => {
  const page = readFileSync(join(root, "docs", "client.md"), "utf8");
  const program = [...page.matchAll(/^```ts\n(.*?)^```$/gms)].map(([, code]) => code).join("");
  const expected = [...program.matchAll(/console\.log\(.*\); \/\/ (.*)$/gm)];
  expect(expected.length).toBeGreaterThan(8);
  const node = await startKvorum("memory");
  const text = program.replace('"127.0.0.1:2379"', JSON.stringify(node.endpoint));
  writeFileSync(join(directory, "page.mts"), text);
  const tsc = join(root, "node_modules", ".bin", "tsc");
  await runProgram(tsc, ["--ignoreConfig", ...STRICT, join(directory, "page.mts")], { cwd: root });
  const { stdout } = await runProgram(process.execPath, [join(directory, "page.mjs")]);
  const lines = expected.flatMap(([, line]) => line!.split(", then: "));
  expect(stdout.trim().split("\n")).toEqual(lines);
  await node.stop();
});
