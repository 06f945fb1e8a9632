import { execFileSync } from "node:child_process";
import { open } from "node:fs";
import { dirname, join } from "node:path";
import { loadEngine } from "@kvorum/backends";

/**
 * Has a thread of Node's pool wait for ever for somebody who writes, and then fails: as it is opened,
 * or at its first commit, as the variable FAILS_AT says.
 */
export const engine = {
  name: "hanging",
  capabilities: {
    persistent: false,
  },
  async open({ directory }) {
    const pipe = join(dirname(directory), "pipe");
    execFileSync("mkfifo", [pipe]);
    open(pipe, "r", () => {});
    if (process.env.FAILS_AT === "open") throw new Error("no medium");
    const backend = await (await loadEngine("memory")).open({ directory });
    backend.commit = () => Promise.reject(new Error("no medium"));
    return backend;
  },
};
