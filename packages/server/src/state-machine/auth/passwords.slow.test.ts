import { execFileSync } from "node:child_process";
import { closeSync, openSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { intoThreads, runProgram, scratchDirectory } from "@kvorum/base/testing";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { hashNow, Passwords } from "./passwords.ts";

const passwords = new Passwords(4);
afterAll(() => passwords.close());
const bytes = (text: string) => Buffer.from(text, "latin1");

test("a password matches its hash and no other", async () => {
  const hash = await passwords.hash("s\u00e9cret");
  expect(hash).toMatch(/^\$2a\$04\$.{53}$/);
  expect(await passwords.matches("s\u00e9cret", bytes(hash))).toBe(true);
  expect(await passwords.matches("secret", bytes(hash))).toBe(false);
  expect(await passwords.hash("s\u00e9cret")).not.toBe(hash);
  expect(await passwords.matches("now", bytes(hashNow("now")))).toBe(true);
});

test("the empty password has a hash; what is no hash matches nothing", async () => {
  expect(await passwords.matches("", bytes(await passwords.hash("")))).toBe(true);
  for (const stored of ["", "junk", "$2a$04$short"]) {
    expect(await passwords.matches("", bytes(stored)), stored).toBe(false);
  }
});

test("more than 72 bytes are refused", async () => {
  await expect(passwords.hash("x".repeat(73))).rejects.toThrow(
    "bcrypt: password length exceeds 72 bytes",
  );
  await passwords.hash("x".repeat(72));
});

test("many wait their turn and all are served", async () => {
  const hash = bytes(await passwords.hash("p"));
  const results = Array.from({ length: 40 }, (_, i) => passwords.matches(i % 2 ? "p" : "q", hash));
  expect((await Promise.all(results)).filter(Boolean)).toHaveLength(20);
});

test("nothing is worked on for a caller who has gone while it waited", async () => {
  const hash = bytes(await passwords.hash("p"));
  const caller = { cancelled: false };
  const asked = Array.from({ length: 20 }, () => passwords.matches("p", hash, caller));
  caller.cancelled = true;
  const outcomes = await Promise.allSettled(asked);
  expect(outcomes.filter(({ status }) => status === "fulfilled")).toHaveLength(2);
  expect(await passwords.matches("p", hash)).toBe(true);
});

test("what is under way or waits when it is closed fails, and so does what comes later", async () => {
  const closed = new Passwords(10);
  const failures = Array.from({ length: 3 }, () => closed.hash("p").catch(String));
  closed.close();
  for (const failure of [...failures, closed.hash("p").catch(String)]) {
    expect(await failure).toContain("server stopped");
  }
});

test("password checks don't wait for Node's thread pool, nor does the pool for them", async () => {
  const hash = bytes(await passwords.hash("p"));
  const pipe = join(scratchDirectory("pool"), "pipe");
  execFileSync("mkfifo", [pipe]);
  // Twice as many as it has threads. Each holds its thread until the pipe has a writer.
  const pool = Array.from({ length: 8 }, () => open(pipe, "r"));
  onTestFinished(async () => {
    const writer = openSync(pipe, "r+");
    for (const reader of await Promise.all(pool)) await reader.close();
    closeSync(writer);
  });
  expect(await passwords.matches("p", hash)).toBe(true);
});

test("a library that can't be loaded is not taken for a wrong password", async () => {
  const directory = scratchDirectory("passwords");
  const preload = join(directory, "short.cjs");
  const refuse = 'require("module").prototype.require = () => { throw new Error("EMFILE"); };';
  const inThreads = `if (!require("worker_threads").isMainThread) ${refuse}`;
  writeFileSync(preload, inThreads + intoThreads(preload));
  const built = new URL("./passwords.ts", import.meta.url);
  const program = `import(${JSON.stringify(built.href)}).then(({ Passwords }) =>
    new Passwords(4).matches("a", Buffer.from(${JSON.stringify(hashNow("a"))})).then(String, String),
  ).then(console.log)`;
  const { stdout } = await runProgram(process.execPath, ["-r", preload, "-e", program]);
  expect(stdout).toMatch(/the thread for passwords failed: .*EMFILE\. Raise the limit/);
});

test("a library that can't be loaded is reported with the system's reason", async () => {
  const directory = scratchDirectory("bcrypt");
  const binary = join(directory, "broken.node");
  writeFileSync(binary, "no binary");
  vi.stubEnv("NAPI_RS_NATIVE_LIBRARY_PATH", binary);
  const own = new Passwords(4);
  onTestFinished(() => {
    own.close();
    vi.unstubAllEnvs();
  });
  await expect(own.hash("secret")).rejects.toThrow(/library @node-rs\/bcrypt: .*broken\.node/);
});
