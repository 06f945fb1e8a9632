import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";

const MODULE = new URL("../../index.ts", import.meta.url);

/** What a process prints that asks for compressed values after `sabotage` has run. */
function outputAfter(sabotage: string): string {
  const script = `${sabotage};
    import("${MODULE}").then(async ({ loadEngine }) => {
      await loadEngine("leveldb");
      console.log("plain works");
      await loadEngine("leveldb?values=zstd");
    }).catch((error) => console.log(error.code, error.message))`;
  return spawnSync(process.execPath, ["-e", script], { encoding: "utf8" }).stdout;
}

test("a missing koffi is named, with the remedy", () => {
  const output = outputAfter(`const Module = require("node:module"), { _load } = Module;
    Module._load = (name, ...rest) => _load(name === "koffi" ? "no-koffi" : name, ...rest)`);
  expect(output).toMatch(/^plain works\nENGINE .* can't load the library koffi: .*npm install/);
});

test("nothing is compressed with a damaged dictionary", () => {
  const output = outputAfter(`const fs = require("node:fs"), { readFileSync: read } = fs;
    fs.readFileSync = (path, how) => /zdict$/.test(path) ? read(path).fill(0, 900, 909) : read(path, how)`);
  expect(output).toMatch(/^plain works\nENGINE .*kubernetes.zdict \(it is corrupt\): install/);
});

test("a shortage of descriptors is no broken installation", () => {
  const output = outputAfter(`const fs = require("node:fs"), { readFileSync: read } = fs;
    fs.readFileSync = (path, how) => {
      if (/zdict$/.test(path)) throw Object.assign(new Error("EMFILE"), { code: "EMFILE" });
      return read(path, how);
    }`);
  expect(output).toMatch(/EMFILE\n$/);
});
