import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type ServerProcess, startKvorum } from "../support/processes.ts";

/** `kvorumctl lock NAME COMMAND` ends its command when it can't hold the lock any more. */

const CTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumctl.js", import.meta.url));
let node: ServerProcess;
let client: Client;

beforeAll(async () => {
  node = await startKvorum("memory");
  client = new Client({ endpoints: [node.endpoint] });
});
afterAll(async () => {
  client?.close();
  await node?.stop();
});

/** A loop that creates the file `name` and runs until the file "end" is there. */
const work = (name: string) => `touch ${name}; until [ -e end ]; do sleep 0.1; done`;

/**
 * A command that cleans up at SIGTERM, with two children that ignore it. One has no environment,
 * and the other no parent.
 */
const FAMILY = `
  env -i PATH="$PATH" sh -c 'trap "" TERM; ${work("bare")}' &
  (sh -c 'trap "" TERM; ${work("orphan")}' &)
  trap 'echo cleaned up; exit 0' TERM
  touch command; wait`;

async function startHolder(name: string, { script = FAMILY, ttlSeconds = 60 } = {}) {
  const cwd = scratchDirectory("lost-lock");
  const words = ["--endpoints", node.endpoint, "--dial-timeout=60s", "lock", `--ttl=${ttlSeconds}`];
  const holder = spawnProgram(process.execPath, [CTL, ...words, name, "--", "sh", "-c", script], {
    cwd,
  });
  const finish = () => writeFileSync(join(cwd, "end"), "");
  onTestFinished(() => {
    finish();
    holder.kill("SIGKILL");
  });
  // The output ends only when all processes that share it have ended.
  const ended = Promise.all([text(holder.stdout), text(holder.stderr), once(holder, "exit")]).then(
    ([out, err, [code]]) => ({ out, err, code }),
  );
  const has = (file: string) => existsSync(join(cwd, file));
  const files = script === FAMILY ? ["bare", "orphan", "command"] : ["command"];
  await expect.poll(() => files.every(has)).toBe(true);
  const [own] = (await client.kv.get(`${name}/`, { prefix: true })).kvs;
  return { holder, ended, finish, has, own: own! };
}

const LOST = { code: 1, out: "cleaned up\n", err: expect.stringContaining("was lost: its lease") };

test("when its lease is revoked", async () => {
  const { ended, own } = await startHolder("revoked");
  await client.lease.revoke(own.lease);
  expect(await ended).toEqual(LOST);
});

test("when its key is deleted", async () => {
  const { ended, own } = await startHolder("deleted");
  await client.kv.delete(own.key);
  expect(await ended).toEqual(LOST);
});

test("when the cluster is silent", async () => {
  // This is the shortest TTL that gives a command the longest time to clean up.
  const { ended } = await startHolder("silent", { ttlSeconds: 12 });
  node.process.kill("SIGSTOP");
  onTestFinished(() => void node.process.kill("SIGCONT"));
  expect(await ended).toEqual(LOST);
});

test("when kvorumctl is killed", async () => {
  const { ended, holder } = await startHolder("killed");
  holder.kill("SIGKILL");
  expect(await ended).toEqual({ code: null, out: "cleaned up\n", err: "" });
});

test("a command that has succeeded without its lock is a failure", async () => {
  const script = `${work("command")}; touch done`;
  const { ended, holder, finish, has, own } = await startHolder("late", { script });
  holder.kill("SIGSTOP");
  await client.kv.delete(own.key);
  finish();
  await expect.poll(() => has("done")).toBe(true);
  holder.kill("SIGCONT");
  expect(await ended).toEqual({ ...LOST, out: "" });
});
