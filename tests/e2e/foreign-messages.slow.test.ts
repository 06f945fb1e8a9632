import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { intoThreads, scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { startKvorum } from "../support/processes.ts";
import { auth, maintenance, Rpc } from "../support/rpc.ts";

/** Under `node --watch` Node posts on the port of each worker thread, beside the thread's own script. */

test("messages that Node posts for a thread are no responses, and no warnings", async () => {
  const preload = join(scratchDirectory("foreign-messages"), "post.cjs");
  const post = 'require("node:worker_threads").parentPort?.postMessage(message)';
  const posts = `for (const message of [{ "watch:import": [] }, "text"]) ${post};`;
  writeFileSync(preload, posts + intoThreads(preload));
  const node = await startKvorum("sqlite", {
    through: ["env", `NODE_OPTIONS=--require ${preload}`],
    args: ["--bcrypt-cost", "4"],
  });
  const rpc = new Rpc(node.endpoint);
  onTestFinished(() => {
    rpc.close();
    return node.stop();
  });
  const root = { name: "root", password: "right" };
  await rpc.call(maintenance.hashKV, { revision: 0 });
  await rpc.call(auth.userAdd, { ...root, options: undefined, hashedPassword: "" });
  await rpc.call(auth.userGrantRole, { user: "root", role: "root" });
  await rpc.call(auth.authEnable, {});
  for (let i = 0; i < 3; i++) {
    expect((await rpc.call(auth.authenticate, root)).token).not.toBe("");
    const wrong = rpc.call(auth.authenticate, { ...root, password: "wrong" });
    await expect(wrong).rejects.toThrow("authentication failed");
  }
  for (const line of node.log().trimEnd().split("\n")) expect(line).toContain('"msg":');
});
