import { expect, onTestFinished, test } from "vitest";
import { loadTryLock } from "./load-try-lock.js";
import { loadNative } from "./native-library.js";

test("a library without its native part is named in one line, with the remedy", async () => {
  const load = async () => {
    throw new Error("Cannot find addon\nCandidates:\n- a long list");
  };
  const error = await loadNative("some-lock", load).catch((reason: unknown) => reason);
  expect(error).toMatchObject({
    name: "BackendError",
    code: "ENGINE",
    message: expect.stringMatching(
      /^Node .* can't load the library some-lock: Cannot find addon\. .*npm install.*$/,
    ),
  });
});

test.each([
  "/lib64/libc.so.6: version `GLIBC_2.33' not found",
  "Code generation from strings disallowed for this context",
])("another installation is no remedy for: %s", async (reason) => {
  const loaded = loadNative("lmdb", () => Promise.reject(new Error(reason)));
  await expect(loaded).rejects.toThrow(/--backend leveldb( 2.28)?$/);
});

test("Deno is not given the library that would end it", () => {
  process.versions.deno = "2.8.0";
  onTestFinished(() => void delete process.versions.deno);
  expect(loadTryLock).toThrow("run Kvorum in Node.js");
});
