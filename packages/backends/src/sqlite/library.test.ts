import { readFileSync } from "node:fs";
import { afterEach, expect, test, vi } from "vitest";
import { loadSqlite, sqliteLibraries } from "./library.js";

vi.mock("node:module", () => ({
  createRequire: () => (name: string) => {
    throw new Error(`Cannot find module '${name}'\nRequire stack:`);
  },
}));

const { node } = process.versions;
const claimNode = (value: string) => Object.defineProperty(process.versions, "node", { value });
afterEach(() => claimNode(node));

test("Node 22 and later are first told of the library that needs no compiler", () => {
  claimNode("22.0.0");
  expect(loadSqlite).toThrow(
    /Install it with "npm install better-sqlite3@13[.\d]+"; where .* "npm install better-sqlite3-12@/,
  );
});

test("Node 20 neither loads nor is told of the library that would end its process", () => {
  claimNode("20.20.2");
  expect(loadSqlite).toThrow(
    `(Cannot find module 'better-sqlite3-12'). Install it with "npm install better-sqlite3-12@`,
  );
});

test("the version to install is the one that the package pins", () => {
  const manifest = JSON.parse(readFileSync(new URL("../../package.json", import.meta.url), "utf8"));
  const { name, specifier } = sqliteLibraries("24.0.0")[0]!;
  expect(specifier).toBe(`${name}@${manifest.optionalDependencies[name]}`);
});
