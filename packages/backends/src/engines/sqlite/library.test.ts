import { readFileSync } from "node:fs";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { loadSqlite, sqliteLibraries } from "./library.js";

/** What the libraries that are installed throw. */
const installed = vi.hoisted(() => new Map<string, Error>());

vi.mock("node:module", () => ({
  createRequire: () => (name: string) => {
    throw installed.get(name) ?? new Error(`Cannot find module '${name}'\nRequire stack:`);
  },
}));

const { node, napi } = process.versions;
function claimNode(version: string, nodeApi: string | undefined): void {
  Object.defineProperties(process.versions, { node: { value: version }, napi: { value: nodeApi } });
}
afterEach(() => claimNode(node, napi));

test("Node 22.14 and later are first told of the library that needs no compiler", () => {
  claimNode("22.14.0", "10");
  expect(loadSqlite).toThrow(
    /Install it with "npm install better-sqlite3@13[.\d]+"; where .* "npm install better-sqlite3-12@/,
  );
});

test.each(["20.20.2", "22.13.1"])(
  "Node %s never loads the library that would end it",
  (version) => {
    claimNode(version, "9");
    expect(loadSqlite).toThrow(
      `(Cannot find module 'better-sqlite3-12'). Install it with "npm install better-sqlite3-12@`,
    );
  },
);

test.each(["better-sqlite3", "better-sqlite3-12"])(
  "an installed %s is not called missing",
  (name) => {
    claimNode("22.14.0", "10");
    const error = new Error("/lib/libstdc++.so.6: version `GLIBCXX_3.4.30' not found");
    installed.set(name, Object.assign(error, { code: "ERR_DLOPEN_FAILED" }));
    onTestFinished(() => installed.clear());
    expect(loadSqlite).toThrow(
      `library ${name}: ${error.message}. This system's libstdc++ is too old`,
    );
  },
);

test("the version to install is the one that the package pins", () => {
  const manifest = JSON.parse(
    readFileSync(new URL("../../../package.json", import.meta.url), "utf8"),
  );
  const { name, specifier } = sqliteLibraries(10)[0]!;
  expect(specifier).toBe(`${name}@${manifest.optionalDependencies[name]}`);
});
