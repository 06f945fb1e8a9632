import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { BackendError } from "../port/port.ts";
import { ENGINE_NAMES } from "./engine-names.ts";
import { loadEngine } from "./load-engine.ts";

const directory = scratchDirectory("load");
const build = new URL("../index.ts", import.meta.url).href;

test.each(ENGINE_NAMES)("%s is found by its name", async (name) => {
  expect((await loadEngine(name)).name).toBe(name);
});

test("a path is seen from the working directory, a module from its node_modules", () => {
  const fake = "const capabilities = { persistent: false };";
  writeFileSync(
    join(directory, "mine.mjs"),
    `${fake} export default { name: "mine", capabilities, open() {} };`,
  );
  // What looks like settings may be a part of the name.
  writeFileSync(
    join(directory, "odd?a=b.mjs"),
    'export * from "./mine.mjs"; export { default } from "./mine.mjs";',
  );
  const module = join(directory, "node_modules", "their-engine");
  mkdirSync(module, { recursive: true });
  writeFileSync(join(module, "package.json"), '{ "name": "their-engine", "main": "main.cjs" }');
  writeFileSync(
    join(module, "main.cjs"),
    `${fake} exports.engine = { name: "theirs", capabilities, open() {} };`,
  );
  const esModule = join(directory, "node_modules", "es-engine");
  mkdirSync(esModule);
  const manifest = { type: "module", exports: { ".": { import: "./main.js" } } };
  writeFileSync(join(esModule, "package.json"), JSON.stringify(manifest));
  writeFileSync(
    join(esModule, "main.js"),
    `${fake} export default { name: "es", capabilities, open() {} };`,
  );
  const cases = [
    ["./mine.mjs", "mine"],
    ["mine.mjs", "mine"],
    ["./odd?a=b.mjs", "mine"],
    [join(directory, "mine.mjs"), "mine"],
    ["their-engine", "theirs"],
    ["their-engine/main.cjs", "theirs"],
    ["es-engine", "es"],
  ];
  const script = `import { loadEngine } from ${JSON.stringify(build)};
    for (const [value] of ${JSON.stringify(cases)}) console.log((await loadEngine(value)).name);`;
  const output = execFileSync(process.execPath, ["--input-type=module", "-e", script], {
    cwd: directory,
    encoding: "utf8",
  });
  expect(output.trim().split("\n")).toEqual(cases.map(([, name]) => name));
});

test("the package itself loads no engine and no native code", () => {
  const script = `import ${JSON.stringify(build)};
    const { sharedObjects } = process.report.getReport();
    const native = sharedObjects.filter((path) => path.endsWith(".node"));
    console.log(JSON.stringify(native.filter((path) => !path.includes("crc32"))));`;
  const output = execFileSync(process.execPath, ["--input-type=module", "-e", script], {
    encoding: "utf8",
  });
  expect(JSON.parse(output)).toEqual([]);
});

test.each([
  ["pebble", /can't be loaded/],
  ["./no-such-file.js", /can't be loaded/],
])('"%s" is refused, with the known engines', async (value, reason) => {
  const error = await failureOf(value);
  expect(error.code).toBe("ENGINE");
  expect(error.message).toMatch(reason);
  expect(error.message).toContain(JSON.stringify(value));
  expect(error.message).not.toContain("\n");
  for (const name of ENGINE_NAMES) expect(error.message).toContain(name);
});

test.each([
  ["export const other = 1;", /neither "engine" nor a default/],
  ["export const engine = { open() {} };", /"name"/],
  ['export const engine = { name: "x", capabilities: {} };', /"open"/],
  [
    'export const engine = { name: "x", open() {}, capabilities: {} };',
    /"capabilities.persistent"/,
  ],
  [
    'export const engine = { name: "x", open() {}, capabilities: { persistent: true, deletedBytesMax: "6MB" } };',
    /"deletedBytesMax" is 6MB/,
  ],
  ["throw new Error('out of order');", /out of order/],
])("a module that is no engine is refused: %s", async (text, reason) => {
  const path = join(directory, `none-${reason.source.replaceAll(/\W/g, "")}.mjs`);
  writeFileSync(path, text);
  const error = await failureOf(path);
  expect(error.code).toBe("ENGINE");
  expect(error.message).toMatch(reason);
});

async function failureOf(value: string): Promise<BackendError> {
  const error = await loadEngine(value).catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(BackendError);
  return error as BackendError;
}
