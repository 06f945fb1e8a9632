import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { scratchDirectory } from "@kvorum/base/testing";
import { describe, expect, test } from "vitest";
import { loadEngine } from "./load-engine.ts";
import { redactorOf, shownBackend } from "./secret-settings.ts";

const directory = scratchDirectory("secrets");

const URL_WITH_PASSWORD = "postgres://app:made-up-word@db/kv";
const defined = join(directory, "defined.mjs");
writeFileSync(
  defined,
  `import { defineEngine } from "${new URL("../engine-api.ts", import.meta.url)}";
  export const engine = defineEngine({
    name: "defined",
    module: import.meta.url,
    settings: { url: "", cache: "1MB", fails: ["never", "open", "get", "write", "scan"] },
    open({ settings: { url, fails } }) {
      const at = (step) => {
        if (step === fails) throw new Error("refused " + url, { cause: new URL(url).password });
      };
      at("open");
      const scan = () => at("scan") ?? [];
      return { get: () => at("get"), write: () => at("write"), scan, view: () => ({ scan }) };
    },
  });`,
);
const raw = join(directory, "raw.mjs");
writeFileSync(
  raw,
  `const engine = (url) => ({
    name: "raw",
    capabilities: { persistent: false },
    configure(settings) {
      if (settings.token) throw new Error("bad token " + settings.token);
      return engine(settings.url);
    },
    async open({ warn }) {
      warn("slow: " + url);
      return {};
    },
  });
  export default engine();`,
);

const failureOf = (work: Promise<unknown>) =>
  work.then(
    () => expect.unreachable(),
    (error) => inspect(error, { depth: 9 }),
  );

describe("a value of --backend as it is shown", () => {
  test.each([
    ["lmdb?values=zstd", "lmdb?values=zstd"],
    ["./mine.js", "./mine.js"],
    ["./mine.js?pin=1234&on=true&none=", "./mine.js?pin=(hidden)&on=(hidden)&none="],
    ["mine?url=pg://a:one&two@db/kv?ssl=1", "mine?url=(hidden)&(hidden)"],
  ])("%s", (backend, shown) => {
    expect(shownBackend(backend)).toBe(shown);
  });

  test("keeps the settings that the engine declares as more than text", async () => {
    const backend = `${defined}?cache=8MB&url=1234&fails=never&values=plain`;
    expect(shownBackend(backend, await loadEngine(backend))).toBe(
      `${defined}?cache=8MB&url=(hidden)&fails=never&values=plain`,
    );
  });
});

test("a text loses each spelling of a secret, but not the words that contain it", () => {
  const redact = redactorOf("mine?url=pg://a:p%2540ss%26x@db&mode=full&n=1&on=true")!;
  expect(redact("pg://a:p%40ss&x@db, p@ss&x, full, fully, 1 true")).toBe(
    "(hidden), (hidden), (hidden), fully, 1 true",
  );
  expect(redactorOf("lmdb?values=zstd")).toBeUndefined();
});

test.each([
  `${defined}?url=${URL_WITH_PASSWORD}&cache=large`,
  `${defined}?uri=${URL_WITH_PASSWORD}`,
  `${defined}?url=postgres://app:first&made-up-word@db/kv`,
  `${defined}?url=made-up-word%`,
  `${raw}?token=made-up-word`,
  `${directory}/missing.mjs?url=${URL_WITH_PASSWORD}`,
])("a refused setting shows no secret: %s", async (backend) => {
  const text = await failureOf(loadEngine(backend));
  expect(text).toContain("--backend");
  expect(text).not.toContain("made-up-word");
});

test.each(["open", "get", "write", "scan"])("an error in %s shows no secret", async (step) => {
  const engine = await loadEngine(`${defined}?url=${URL_WITH_PASSWORD}&fails=${step}`);
  const use = async () => {
    const store = await engine.open({ directory: join(directory, step) });
    try {
      store.get("key", Buffer.of(1));
      await store.commit([{ bucket: "key", key: Buffer.of(1), value: Buffer.of(2) }]);
      for await (const _batch of (await store.view()).scan("key", {}));
    } finally {
      await store.close();
    }
  };
  const text = await failureOf(use());
  expect(text).toContain("refused (hidden)");
  expect(text).not.toContain("made-up-word");
  expect(text, "the engine's own frame, also from a thread").toMatch(/defined\.mjs:8:/);
});

test("a warning shows no secret", async () => {
  const warnings: string[] = [];
  const engine = await loadEngine(`${raw}?url=${URL_WITH_PASSWORD}`);
  await engine.open({ directory, warn: (message) => warnings.push(message) });
  expect(warnings).toEqual(["slow: (hidden)"]);
});

test("a module's bug is reported with its line", async () => {
  const buggy = join(directory, "buggy.mjs");
  writeFileSync(buggy, "\nundefined.length;");
  await expect(loadEngine(buggy)).rejects.toThrow(/\(TypeError at \S+buggy\.mjs:2\)/);
});
