import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Backend, Engine } from "@kvorum/backends";
import { createMemoryEngine, defineEngine } from "@kvorum/backends";
import { expect, test } from "vitest";
import { assertBytes, assertRecords, textRecord } from "./port/assertions.ts";
import { testEngine } from "./test-engine.ts";

/** What an author reads whose engine breaks a rule: one message, of a few lines. */

/** The message of the kit's only test with such a name. */
async function complaintOf(engine: Engine, name: string): Promise<string> {
  const found: (() => Promise<void>)[] = [];
  const register = (title: string, run: () => Promise<void>) => {
    if (title === name) found.push(run);
  };
  testEngine({ engine, test: register });
  expect(found).toHaveLength(1);
  const error: unknown = await found[0]!().catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(Error);
  const { message } = error as Error;
  expect(message.length).toBeLessThan(500);
  return message;
}

/** The engine in memory, with a fault. */
function faulty(change: (store: Backend) => Partial<Backend>): Engine {
  const engine = createMemoryEngine();
  return {
    ...engine,
    async open(options) {
      const store = await engine.open(options);
      const part: Backend = {
        capabilities: store.capabilities,
        get: (...key) => store.get(...key),
        commit: (ops) => store.commit(ops),
        view: () => store.view(),
        stat: () => store.stat(),
        defragment: (onProgress) => store.defragment(onProgress),
        close: () => store.close(),
      };
      return { ...part, ...change(store) };
    },
  };
}

test("a synchronous write is reported as blocking the event loop", async () => {
  const engine = defineEngine({
    name: "synchronous",
    open: ({ directory }) => ({
      get: () => undefined,
      write: (ops) =>
        writeFileSync(join(directory, "data"), Buffer.concat(ops.map((op) => op.key))),
      scan: () => [],
    }),
  });
  const name = "the event loop goes on while a commit is written";
  expect(await complaintOf(engine, name)).toContain("commits held up the event loop");
});

test("a closed view that goes on", async () => {
  const engine = faulty((store) => ({
    view: async () => ({
      async *scan(bucket, range) {
        yield* (await store.view()).scan(bucket, range);
      },
      close: async () => {},
    }),
  }));
  expect(await complaintOf(engine, "a closed view stops its scans; close is idempotent")).toBe(
    "a scan in flight when its view is closed must be refused with a BackendError, but it went well",
  );
});

test("an error that is no BackendError", async () => {
  const engine = faulty(() => ({
    get() {
      throw new TypeError("The database connection is not open");
    },
  }));
  expect(await complaintOf(engine, 'close waits for commits; then all answers "CLOSED"')).toBe(
    'get of a closed store must be refused with a BackendError "CLOSED", not with: ' +
      "TypeError: The database connection is not open",
  );
});

test("bytes are shown from their first difference", () => {
  const expected = Buffer.alloc(5_000, 7);
  const found = Buffer.from(expected);
  found[4_990] = 8;
  expect(() => assertBytes(found, expected, "it")).toThrow(
    "it differs from byte 4990 on\n" +
      "  found     …08070707070707070707 (5000 bytes)\n" +
      "  expected  …07070707070707070707 (5000 bytes)",
  );
  expect(() => assertBytes(undefined, Buffer.of(1), "it")).toThrow("it is missing; expected 01");
});

test("records are shown from their first difference", () => {
  const value = Buffer.of(1);
  const expected = Array.from({ length: 9_000 }, (_, i) => {
    return textRecord({ bucket: "key", key: Buffer.from(String(10_000_000 + i), "hex"), value });
  });
  const found = expected.toSpliced(8_000, 1);
  expect(() => assertRecords(found, expected, "a scan")).toThrow(
    "a scan: 8999 records, expected 9000; they differ from number 8000 on\n" +
      "  found     the key 10008001\n  expected  the key 10008000",
  );
});
