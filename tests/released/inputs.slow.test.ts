import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runProgram, scratchDirectory } from "@kvorum/base/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type ServerProcess, startKvorum } from "../support/processes.ts";

/** Unusual inputs with which the release did what was asked. They may get a warning, but no refusal. */

const built = (path: string) => fileURLToPath(new URL(`../../packages/${path}`, import.meta.url));
const cwd = scratchDirectory("inputs");
let node: ServerProcess;

beforeAll(async () => {
  node = await startKvorum("lmdb", {
    dataDir: join(cwd, "«prod»"),
    through: ["sh", "-c", 'ulimit -n 100; exec "$@"', "sh"],
  });
});
afterAll(() => node?.stop());

function shell(script: string) {
  const flags = `--endpoints=${node.endpoint} --dial-timeout=60s --command-timeout=60s`;
  const ctl = `ctl() { "$0" ${flags} "$@"; }`;
  const tools = [built("ctl/bin/kvorumctl.js"), built("ctl/bin/kvorumutl.js")];
  return runProgram("sh", ["-ec", `${ctl}; ${script}`, ...tools], { cwd });
}

test("a member serves with few descriptors and a typographic mark in its path", () => {
  expect(node.log()).toContain("may open 100 files (ulimit -n): raise it to 200");
});

test.each([
  ["ctl put k —user", "—user"],
  ["printf '\\nput k –lease\\n\\n\\n' | ctl txn", "–lease"],
  ["printf '\\nput k 他说“好”\\n\\n\\n' | ctl txn", "他说“好”"],
])("%s stores its value", async (script, value) => {
  const { stdout, stderr } = await shell(`${script} >/dev/null; ctl get k --print-value-only`);
  expect(stdout).toBe(`${value}\n`);
  expect(stderr).toBe("");
});

test("a pasted flag still never becomes the end of a range", async () => {
  await expect(shell("ctl del k –prefix")).rejects.toThrow(/Error: "–prefix" begins with a typo/);
});

test("a tool takes a path with a typographic mark", async () => {
  await shell('ctl snapshot save s; "$1" snapshot restore s --data-dir=«copy»');
  expect(existsSync(join(cwd, "«copy»", "member"))).toBe(true);
});

test("an embedded member takes an empty dataDir for the default", async () => {
  const program = `import(process.argv[1])
    .then(({ startEmbedded }) => startEmbedded({ dataDir: "" }))
    .then((server) => server.stop())`;
  const args = ["-e", program, built("server/src/embed.ts")];
  const { stderr } = await runProgram(process.execPath, args, { cwd });
  expect(stderr).toContain("dataDir is empty");
  expect(existsSync(join(cwd, "default.etcd"))).toBe(true);
});

test("a password that was given in Latin-1 logs in", async () => {
  // Earlier versions stored such a password with U+FFFD.
  await shell("printf 'gr\\357\\277\\275n' | ctl user add root --interactive=false");
  const { stdout } = await shell(`
    ctl auth enable; password=$(printf 'gr\\374n')
    ctl --user root --password="$password" put k v
    ctl --user "root:$password" auth disable`);
  expect(stdout).toContain("OK\nAuthentication Disabled\n");
});
