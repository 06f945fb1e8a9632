import { expect, test, vi } from "vitest";
import { loadSqlite } from "./library.ts";

const required = vi.hoisted(() => vi.fn());

vi.mock("node:module", () => ({ createRequire: () => required }));

test("a missing library is to be installed, not compiled", () => {
  required.mockThrow(new Error("Cannot find module 'better-sqlite3'\nRequire stack:"));
  expect(loadSqlite).toThrow(/"npm install --include=optional" again on this machine$/);
});

test("an installed library whose binary doesn't load can be compiled", () => {
  const reason = "/lib/libstdc++.so.6: version `GLIBCXX_3.4.30' not found";
  required.mockReturnValue(vi.fn().mockThrow(new Error(reason)));
  expect(loadSqlite).toThrow(`better-sqlite3: ${reason}. This system's libstdc++ is too old`);
  expect(loadSqlite).toThrow("npm explore better-sqlite3 -- npm run build-release");
});
