import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { loadEngine } from "../engines/load-engine.ts";

const MODULE = new URL("../index.ts", import.meta.url).href;

/** Loads a module whose engine is made of `base`, a built-in one. */
async function derived(name: string, expression: string) {
  const directory = scratchDirectory("wrapper");
  const path = join(directory, "engine.mjs");
  const base = `await (await import("${MODULE}")).loadEngine("${name}")`;
  writeFileSync(path, `const base = ${base}; export const engine = ${expression};`);
  return { engine: await loadEngine(path), directory: join(directory, "db") };
}

test.each(["lmdb", "leveldb"])("no fast path bypasses a wrapper of %s", async (name) => {
  const { engine, directory } = await derived(name, "{ ...base, open: (o) => base.open(o) }");
  const backend = await engine.open({ directory });
  const view = await backend.view();
  await backend.close();
  expect(
    ["openToFill", "fileForm", "takesCompressed", "configure"].filter((each) => each in engine),
  ).toEqual([]);
  expect(["commitInParts", "readAhead"].filter((each) => each in backend)).toEqual([]);
  expect(["pages", "blocks", "files"].filter((each) => each in view)).toEqual([]);
});

test.each([
  "{ ...base, configure: (settings) => base.configure(settings) }",
  "{ ...base, open: new Proxy(base.open, {}) }",
])("no fast path bypasses %s", async (expression) => {
  expect((await derived("leveldb", expression)).engine).not.toHaveProperty("openToFill");
});

test("a built-in engine under another name stays as fast", async () => {
  const { engine } = await derived("leveldb", '{ ...base, name: "mine" }');
  expect(engine).toMatchObject({ name: "mine", fileForm: "1", openToFill: expect.any(Function) });
});

test("an engine or a store whose reads are not copies is refused", async () => {
  const capabilities = "{ persistent: false, zeroCopyReads: true }";
  const refusal = {
    code: "ENGINE",
    message: expect.stringMatching(/zeroCopyReads.*return a copy/),
  };
  await expect(
    derived("memory", `{ ...base, capabilities: ${capabilities} }`),
  ).rejects.toMatchObject(refusal);
  const { engine, directory } = await derived(
    "memory",
    `{ ...base, open: async (options) =>
      Object.defineProperty(await base.open(options), "capabilities", { value: ${capabilities} }) }`,
  );
  await expect(engine.open({ directory })).rejects.toMatchObject(refusal);
});
