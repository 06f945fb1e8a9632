import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../../bench-error.ts";
import { scratchDirectory } from "../../scratch-directory.ts";

/**
 * A directory for Unix sockets, which keeps other users from servers that speak plain text. It is
 * not in `--scratch-dir`, since a socket's path is part of a URL and has at most 103 bytes.
 *
 * Rejected: a login, which costs CPU time in each call and leaves the peer port open; and a network
 * namespace, which macOS, containers and many distributions don't give to users.
 */
export function privateSockets(): Sockets & Disposable {
  const directory = scratchDirectory(/^\/[\w./-]{0,60}$/.test(tmpdir()) ? tmpdir() : "/tmp");
  let count = 0;
  return { ...directory, next: () => join(directory.path, `localhost:${++count}`) };
}

export interface Sockets {
  readonly path: string;
  /** A path that is not in use. Its name has the form "host:port", which etcd's peers demand. */
  next(): string;
}

/** `count` different addresses that are free now: of `sockets` if given, else ports of loopback. */
export async function freeAddresses(count: number, sockets?: Sockets): Promise<string[]> {
  if (sockets !== undefined) return Array.from({ length: count }, sockets.next);
  const held = await Promise.all(Array.from({ length: count }, hold));
  const addresses = held.map((server) => `127.0.0.1:${portOf(server)}`);
  await Promise.all(held.map((server) => new Promise((resolve) => server.close(resolve))));
  return addresses;
}

/** On a busy machine another program may take a port between its choice and its use. */
const ATTEMPTS = 5;
const PAUSE_MS = 200;

/** Does `start` again when it fails since somebody else has taken its port meanwhile. */
export async function whilePortsAreTaken<T>(start: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await start();
    } catch (error) {
      const isTaken =
        error instanceof BenchError && /EADDRINUSE|address already in use/i.test(error.message);
      if (!isTaken || attempt === ATTEMPTS) throw error;
      await new Promise<void>((resolve) => nodeClock.after(PAUSE_MS, resolve));
    }
  }
}

function hold(): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once("error", reject);
    server.listen(0, "127.0.0.1", () => resolve(server));
  });
}

function portOf(server: Server): number {
  const address = server.address();
  if (typeof address === "object" && address !== null) return address.port;
  throw new BenchError("SERVER", "no free port could be bound");
}
