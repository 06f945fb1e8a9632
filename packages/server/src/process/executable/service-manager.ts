import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { messageOf } from "@kvorum/base";
import type { Logger } from "../../shared/observe/logger.ts";

/**
 * Takes a state of this process, such as "READY=1", as in sd_notify(3).
 * @param log the level of the lines that say so; "info" by default
 */
export type Notify = (state: string, log?: { readonly level: "debug" | "info" }) => Promise<void>;

/**
 * Reports the process's state to systemd, or another service manager that names a socket in
 * NOTIFY_SOCKET. With `NotifyAccess=main`, a unit's default, the manager listens only to the main
 * process, so a library sends from here; Node itself has no datagram sockets of this kind. Like
 * etcd, this sends no keep-alives for `WatchdogSec`.
 *
 * Call this before the first connection: on loading, the library asks Node for a report, which
 * looks up the host name of every remote end.
 * @param address the socket's path, or "@" and an abstract name; undefined without a manager
 * @returns never throws: a failure to notify the manager is logged
 */
export async function openServiceManager(
  address: string | undefined,
  logger: Logger,
): Promise<Notify> {
  if (!address) return async () => {};
  const send = await openSocket(address, logger);
  return async (state, { level } = { level: "info" }) => {
    logger[level]("notifying init daemon", { state });
    try {
      await send(state);
      logger[level]("successfully notified init daemon", { state });
    } catch (error) {
      const fields = { state, address, error: messageOf(error) };
      logger.error("failed to notify systemd for readiness", fields);
    }
  };
}

type Send = (state: string) => Promise<unknown>;

async function openSocket(address: string, logger: Logger): Promise<Send> {
  // The library pads an abstract name to its full length, which makes it a different name.
  if (address.startsWith("@")) return sendByTool;
  try {
    const { DgramSocket } = await import("node-unix-socket");
    return (state) => sendFrom(new DgramSocket(), address, state);
  } catch (error) {
    const remedy = "systemd-notify is called instead; unless root runs it, set NotifyAccess=all";
    logger.warn("no datagram sockets on this platform", { error: messageOf(error), remedy });
    return sendByTool;
  }
}

async function sendFrom(
  socket: import("node-unix-socket").DgramSocket,
  path: string,
  state: string,
): Promise<void> {
  const bytes = Buffer.from(state);
  try {
    await new Promise<void>((resolve, reject) => {
      socket.on("error", reject);
      socket.sendTo(bytes, 0, bytes.length, path, (error) => (error ? reject(error) : resolve()));
    });
  } finally {
    socket.close();
  }
}

const sendByTool: Send = (state) => promisify(execFile)("systemd-notify", [state]);
