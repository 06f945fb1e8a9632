import { expect, test } from "vitest";
import { loadNative, nativeError } from "./native-library.ts";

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

test.each([
  ["/lib/libstdc++.so.6: version `GLIBCXX_3.4.30' not found", /libstdc\+\+ is too old/],
  ["/lib/libstdc++.so.6: version `CXXABI_1.3.13' not found", /libstdc\+\+ is too old/],
  ["/lib/libc.so.6: version `GLIBC_2.38' not found", /glibc is too old/],
  [
    "libatomic.so.1: cannot open shared object file: No such file or directory",
    /has libatomic.so.1$/,
  ],
  ["Error loading shared library libgcc_s.so.1: No such file or directory", /has libgcc_s.so.1$/],
  ["/a/b.node: failed to map segment from shared object", /noexec/],
  ["The module '/a/b.node'\nwas compiled against NODE_MODULE_VERSION 115", /npm rebuild some-lock/],
])("the system's reason is shown, also from behind a loader's error: %s", (reason, remedy) => {
  const cause = new Error(reason, { cause: new Error("Cannot find module './b.node'") });
  for (const thrown of [cause, new Error("Cannot load addon", { cause })]) {
    const { message } = nativeError("some-lock", thrown);
    expect(message).toContain(reason.replace("\n", " "));
    expect(message).toMatch(remedy);
    expect(message).not.toMatch(/npm install|lmdb/);
  }
});
