import { expect, expectTypeOf, test } from "vitest";
import { defineEngine } from "../../define/define-engine.ts";
import { loadEngine } from "../../engines/load-engine.ts";
import { readSettings } from "./read-settings.ts";

const declared = {
  cache: "64MB",
  rest: "1.5s",
  level: 3,
  sync: true,
  mode: "wal",
  codec: ["zstd", "none"],
} as const;

test("a setting has the type of its default", () => {
  const defaults = { cache: 64e6, rest: 1_500, level: 3, sync: true, mode: "wal", codec: "zstd" };
  expect(readSettings(declared, {})).toEqual(defaults);
  const given = { cache: "2GiB", rest: "5m", level: "-1", sync: "false", mode: "64MB" };
  const chosen = { codec: "none" } as const;
  const values = readSettings(declared, { ...given, ...chosen });
  const numbers = { cache: 2 ** 31, rest: 300_000, level: -1 };
  expect(values).toEqual({ ...numbers, ...chosen, sync: false, mode: "64MB" });
  expectTypeOf(values).toEqualTypeOf<{
    readonly cache: number;
    readonly rest: number;
    readonly level: number;
    readonly sync: boolean;
    readonly mode: string;
    readonly codec: "zstd" | "none";
  }>();
});

test.each([
  [{ cach: "64MB" }, 'it has no setting "cach"'],
  [{ cache: "64" }, 'its setting "cache" is a size such as 64MB, not "64"'],
  [{ cache: "5s" }, 'its setting "cache" is a size such as 64MB, not "5s"'],
  [{ rest: "5MB" }, 'its setting "rest" is a duration such as 500ms, not "5MB"'],
  [{ level: "" }, 'its setting "level" is a number, not ""'],
  [{ sync: "yes" }, 'its setting "sync" is true or false, not "yes"'],
  [{ codec: "lzma" }, 'its setting "codec" is one of zstd, none, not "lzma"'],
  [{ constructor: "1" }, 'it has no setting "constructor"'],
])("%j is refused, with a list of the known settings", (given, message) => {
  const known =
    "there are, with defaults: cache=64MB, rest=1.5s, level=3, sync=true, mode=TEXT, codec=zstd";
  expect(() => readSettings(declared, given)).toThrow(`${message}; ${known}`);
});

test("what `open` gets has the types of the defaults", () => {
  defineEngine({
    name: "typed",
    settings: { cache: "64MB", sync: true, mode: "wal" },
    open({ settings }) {
      expectTypeOf(settings.cache).toEqualTypeOf<number>();
      expectTypeOf(settings.sync).toEqualTypeOf<boolean>();
      expectTypeOf(settings.mode).toEqualTypeOf<string>();
      // @ts-expect-error there is no such setting
      void settings.other;
      return {
        get(bucket, key) {
          expectTypeOf(key).toEqualTypeOf<Buffer>();
          return bucket === "key" ? key : undefined;
        },
        write(ops) {
          expectTypeOf(ops[0]!.value).toEqualTypeOf<Uint8Array | undefined>();
        },
        scan: () => [],
      };
    },
  });
  expectTypeOf(defineEngine).returns.toHaveProperty("name");
});

test.each([
  ["lmdb?cache=64MB", 'it has no setting "cache"; there are, with defaults: values=plain'],
  ["memory?", 'the engine "memory" has no settings; give "memory" alone'],
])("--backend %s is refused", async (backend, message) => {
  await expect(loadEngine(backend)).rejects.toMatchObject({
    code: "ENGINE",
    message: expect.stringContaining(`--backend "${backend}": ${message}`),
  });
});
