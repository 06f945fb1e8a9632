import { spawn } from "node:child_process";
import { once } from "node:events";
import { type Client, ClientError, type Lock } from "@kvorum/client";
import { badArguments, CtlError, errorText, failure } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import { type CtlContext, ctlVerb } from "../context.ts";
import { firstAborted } from "../first-aborted.ts";
import { readHeld } from "../read-held.ts";
import { type CommandFault, runCommand } from "../run-command.ts";
import { endProcesses } from "./end-processes.ts";
import { graceMs, whileHeld } from "./while-held.ts";

/** What a --ttl of 0 means, as in etcdctl. */
const FALLBACK_TTL_SECONDS = 60;

export const lock = ctlVerb({
  name: "lock",
  usage: "lock <lockname> [exec-command arg1 arg2 ...]",
  summary: "Acquires a named lock",
  description: `Acquires a named lock.

Without a command it prints the key of the lock and holds it until it is interrupted.
A command is run while the lock is held; ETCD_LOCK_KEY and ETCD_LOCK_REV in its environment
name the key and the revision. The exit status is then the command's.

If the lock is lost, the exit status is 1. The command and the processes that it has started
get SIGTERM, and SIGKILL at most 2 seconds later.`,
  flags: {
    ttl: flag.int("timeout for session", 10),
    "end-command": flag.bool("for the watchdog: the arguments are a lock's key and a pid", false, {
      isHidden: true,
    }),
  },
  async run(context, { args, flags }) {
    const [name, ...command] = args;
    if (name === undefined) {
      const text = "lock takes a lock name argument and an optional command to execute";
      throw badArguments(text);
    }
    const ttlSeconds = flags.ttl > 0 ? flags.ttl : FALLBACK_TTL_SECONDS;
    if (flags["end-command"]) {
      await endCommand({ key: name, pid: command.map(Number)[0], ttlSeconds });
      return;
    }
    const { interrupted } = context.io;
    const client = await context.client();
    const held = await client.lock(name, { ttlSeconds, signal: interrupted });
    const fault = await whileHeld(client, held, (lost) => {
      const holding = { client, held, lost, ttlSeconds };
      return command.length > 0 ? runHolding(context, holding, command) : hold(context, holding);
    });
    const unlocked = held.unlock();
    if (fault === undefined) return unlocked;
    // The command's failure matters more than a failed unlock; the lock then expires.
    await unlocked.catch(() => undefined);
    throw new CtlError("error", fault.text, { exitCode: fault.exitCode });
  },
});

interface Holding {
  readonly client: Client;
  readonly held: Lock;
  readonly lost: AbortSignal;
  readonly ttlSeconds: number;
}

/** Prints the key and waits for an interrupt. @throws CtlError if the lock is lost */
async function hold(context: CtlContext, { client, held, lost }: Holding): Promise<undefined> {
  const { interrupted } = context.io;
  const found = await readHeld(client, held, interrupted);
  if (found.kvs.length === 0) throw new CtlError("error", "lock lost on init");
  context.display.show("get", found);
  if ((await firstAborted(lost, interrupted)) === lost) {
    throw new CtlError("error", "session expired");
  }
}

/** @throws CtlError if the lock was lost before the command ended, after ending its processes */
async function runHolding(
  context: CtlContext,
  holding: Holding,
  command: readonly string[],
): Promise<CommandFault | undefined> {
  const { io } = context;
  const { held, lost, ttlSeconds } = holding;
  const key = held.key.toString();
  // Without this process the lock expires, so the command must not outlive it.
  const watchdog =
    io.selfCommand &&
    (await startWatchdog([
      ...io.selfCommand,
      "lock",
      "--end-command",
      `--ttl=${ttlSeconds}`,
      "--",
      key,
    ]));
  let pid: number | undefined;
  const variables = { ETCD_LOCK_KEY: key, ETCD_LOCK_REV: String(held.header.revision) };
  const running = runCommand(context, command, variables, {
    unless: lost,
    onStart(started) {
      pid = started;
      watchdog?.tell(started);
    },
  }).finally(() => {
    pid = undefined;
  });
  // An interrupt neither ends the command nor frees its lock.
  const outlast = <Result>(work: Promise<Result>) => io.outlast?.(work) ?? work;
  await outlast(Promise.race([running, firstAborted(lost)]));
  if (!lost.aborted) {
    watchdog?.dismiss();
    if (await isStillHeld(holding)) return running;
  }
  const refused = await outlast(endCommand({ key, pid, ttlSeconds }));
  watchdog?.dismiss();
  const outcome =
    refused.length === 0
      ? "The command was ended if it still ran"
      : `These processes of the command run on, since this user may not end them: ${refused.join(" ")}`;
  throw new CtlError("error", `the lock ${key} was lost: ${whyLost(lost)}. ${outcome}`);
}

/** The command's end may be noticed before a loss that came first, as after a pause. */
async function isStillHeld({ client, held, lost }: Holding): Promise<boolean> {
  try {
    const { kvs } = await readHeld(client, held, lost);
    return kvs[0]?.createRevision === held.createRevision;
  } catch (error) {
    if (lost.aborted) return false;
    throw error;
  }
}

const GONE: readonly ClientError["refusal"][] = ["leaseNotFound", "sessionExpired"];

function whyLost({ reason }: AbortSignal): string {
  const isGone =
    reason === undefined || (reason instanceof ClientError && GONE.includes(reason.refusal));
  return isGone ? "its lease has ended, or its key was deleted" : errorText(reason);
}

function endCommand(command: {
  readonly key: string;
  readonly pid: number | undefined;
  readonly ttlSeconds: number;
}): Promise<number[]> {
  const { key, pid, ttlSeconds } = command;
  return endProcesses({ pid, variable: `ETCD_LOCK_KEY=${key}` }, graceMs(ttlSeconds));
}

interface Watchdog {
  /** Sets the last argument of the watchdog's command. */
  tell(pid: number): void;
  dismiss(): void;
}

/** The second `read` returns when this process has exited, which closes the pipe. */
const SCRIPT = 'read pid; read nothing; exec "$@" $pid';

/**
 * Starts a shell that runs `command`, without an environment, if this process ends in any way
 * before it has dismissed the shell.
 * @throws CtlError if the shell can't be started
 */
async function startWatchdog(command: readonly string[]): Promise<Watchdog> {
  // In a session of its own, it outlives Ctrl-C, a hang-up and a signal to the process group.
  const shell = spawn("/bin/sh", ["-c", SCRIPT, "sh", ...command], {
    detached: true,
    env: {},
    stdio: ["pipe", "ignore", "ignore"],
  });
  await once(shell, "spawn").catch((cause: unknown) => {
    throw failure("error", cause, "cannot start the watchdog of the command");
  });
  // If somebody has killed the shell, this process still guards the command itself.
  shell.stdin.on("error", () => {});
  return {
    tell: (pid) => void shell.stdin.write(`${pid}\n`),
    dismiss: () => void shell.kill("SIGKILL"),
  };
}
