import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { loadFrom, ROCKSDB_NAME, ROCKSDB_SPECIFIER } from "./library.ts";

test("the version to install is that of package.json", () => {
  const { peerDependencies } = JSON.parse(
    readFileSync(new URL("../package.json", import.meta.url), "utf8"),
  );
  expect(`${ROCKSDB_NAME}@${peerDependencies[ROCKSDB_NAME]}`).toBe(ROCKSDB_SPECIFIER);
});

test("only a library that is missing is to be installed; another failure names its cause", () => {
  const directory = scratchDirectory("rocksdb-library");
  const library = join(directory, "with", "node_modules", ROCKSDB_NAME);
  mkdirSync(library, { recursive: true });
  const reason = "/lib/libstdc++.so.6: version `GLIBCXX_3.4.30' not found";
  writeFileSync(join(library, "index.js"), `throw new Error(${JSON.stringify(reason)});`);
  const [without, withIt] = [join(directory, "a.js"), join(directory, "with", "a.js")];
  expect(() => loadFrom([without])).toThrow(`install it with "npm install ${ROCKSDB_SPECIFIER}"`);
  expect(() => loadFrom([without, withIt])).toThrow(
    `${reason}. This system's libstdc++ is too old`,
  );
});
