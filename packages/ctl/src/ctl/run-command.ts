import { spawn } from "node:child_process";
import { goQuote } from "@kvorum/base";
import type { CtlContext } from "./context.ts";

/** How a command failed: a message, and its exit status (-1 if a signal ended it). */
export interface CommandFault {
  readonly text: string;
  readonly exitCode: number;
}

interface RunOptions {
  /** If it has fired, the command is not started. */
  readonly unless?: AbortSignal;
  readonly onStart?: (pid: number) => void;
}

/**
 * Runs a command to its end, without an input, its output being this tool's. Resolves to undefined
 * when it succeeded. The texts are those of Go's exec.Cmd, but for the names of signals.
 * @param variables environment variables, added to this tool's own
 */
export async function runCommand(
  { io }: CtlContext,
  command: readonly string[],
  variables: Readonly<Record<string, string>>,
  { unless, onStart }: RunOptions = {},
): Promise<CommandFault | undefined> {
  const [file, ...args] = command;
  const env = { ...io.env, ...variables };
  // A pipe would stay open, and the lock held, as long as any process started by the command runs.
  const outputs = await Promise.all(
    [io.stdout, io.stderr].map((sink) => sink.lend?.() ?? ("pipe" as const)),
  );
  const ended = new Promise<CommandFault | undefined>((resolve, reject) => {
    unless?.throwIfAborted();
    const child = spawn(file!, args, { env, stdio: ["ignore", ...outputs] });
    if (child.pid !== undefined) onStart?.(child.pid);
    child.stdout?.on("data", (chunk: Buffer) => io.stdout.write(chunk));
    child.stderr?.on("data", (chunk: Buffer) => io.stderr.write(chunk));
    child.once("error", reject);
    child.once("close", (code, signal) => {
      if (signal !== null) resolve({ text: `signal: ${signal}`, exitCode: -1 });
      else if (code === 0) resolve(undefined);
      else resolve({ text: `exit status ${code}`, exitCode: code! });
    });
  });
  // Some reasons why it can't start are thrown, and some are told later.
  return ended.catch((error: Error) => ({ text: startFault(file!, error), exitCode: 1 }));
}

function startFault(file: string, error: Error): string {
  const code = "code" in error ? error.code : undefined;
  if (code === "E2BIG") {
    return `fork/exec ${file}: argument list too long: a value is too large for the environment`;
  }
  return code === "ENOENT"
    ? `exec: ${goQuote(file)}: executable file not found in $PATH`
    : error.message;
}
