import { fileURLToPath } from "node:url";
import { describe } from "vitest";
import { testKitByLibrary } from "../../packages/backends/src/testing/test-by-library.ts";
import { testKit } from "../../packages/backends/src/testing/test-kit.ts";
import { takenInTurn } from "../support/turns.ts";

/** The conformance kit on the engines that no default uses: `reader=library`, and the examples. */

const inRoot = (path: string) => fileURLToPath(new URL(`../../${path}`, import.meta.url));
/** SQLite's queries skip the records of some corrupt pages, which only the built-in engine checks. */
const LOST_SILENTLY = /corrupt at byte \d+, records are silently lost/;

const ENGINES: Record<string, () => void> = {
  "lmdb by its library": () => testKitByLibrary("lmdb"),
  "leveldb by its library": () => testKitByLibrary("leveldb"),
  "sqlite by its library": () => testKitByLibrary("sqlite"),
  "the bitcask example": () => testKit(inRoot("examples/bitcask-engine.mjs")),
  "the sqlite example": () => testKit(inRoot("examples/sqlite-engine.mjs"), LOST_SILENTLY),
  "an engine of the port alone": () => testKit(inRoot("packages/backends/testdata/log-engine.mjs")),
};

describe.each(takenInTurn(Object.keys(ENGINES)))("%s", (name) => ENGINES[name]!());
