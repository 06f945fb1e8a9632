import { spawn } from "node:child_process";
import { isUnderNohup } from "./nohup.mjs";

/** Runs a program that handles signals itself, and ends this process only when that has ended. */
export function runInFront(name, { command, args, ...options }) {
  const child = spawn(command, args, { stdio: "inherit", ...options });
  // A terminal's Ctrl-C reaches the program by itself; other signals are passed on.
  process.on("SIGINT", () => {
    if (!process.stdin.isTTY) child.kill("SIGINT");
  });
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  process.on("SIGHUP", () => {
    if (!isUnderNohup()) child.kill("SIGHUP");
  });
  child.on("error", (error) => {
    console.error(`${name} could not be started: ${error.message}`);
    process.exit(1);
  });
  child.on("exit", (code, signal) => {
    process.exit(code ?? (signal === "SIGINT" || signal === "SIGTERM" ? 0 : 1));
  });
}
