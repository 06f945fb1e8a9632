import { lstatSync, unlinkSync } from "node:fs";
import { connect } from "node:net";

/** What fits into the system's address of a socket, sockaddr_un, with a zero behind it. */
const PATH_BYTES_MAX = process.platform === "linux" ? 107 : 103;

/** @throws Error when `path` is too long: Node would cut it off, and listen where nobody looks */
export function checkSocketPath(path: string): void {
  const bytes = Buffer.byteLength(path);
  if (bytes <= PATH_BYTES_MAX) return;
  throw new Error(`the path has ${bytes} bytes; a Unix socket's may have ${PATH_BYTES_MAX}`);
}

/**
 * Removes the socket file at `path` when no process listens there any more: one that crashed leaves
 * it behind, and the path can't be bound again until it is gone.
 * @returns false, and nothing is removed, when a process does listen there
 * @throws Error when the file is no socket
 */
export async function removeStaleSocket(path: string): Promise<boolean> {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return true;
  if (!found.isSocket()) {
    throw new Error(`${path} exists and is no socket; remove it, or give another path`);
  }
  if (await isServed(path)) return false;
  // Another start may have replaced it meanwhile.
  const now = lstatSync(path, { throwIfNoEntry: false });
  if (now !== undefined && now.ctimeMs !== found.ctimeMs) return false;
  if (now !== undefined) unlinkSync(path);
  return true;
}

const NOT_SERVED = ["ECONNREFUSED", "ENOENT"];

/** Only `NOT_SERVED` errors mean a stale file; a busy or another user's server gives others. */
function isServed(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path);
    socket.once("connect", () => {
      socket.destroy();
      resolve(true);
    });
    socket.once("error", ({ code }: NodeJS.ErrnoException) =>
      resolve(!NOT_SERVED.includes(code ?? "")),
    );
  });
}
