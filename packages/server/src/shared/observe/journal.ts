// journald's native protocol, with the fields that etcd sends. Source: go-systemd's journal package
// and etcd's logutil/zap_journal.go.
import { closeSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { linuxFunction } from "@kvorum/base/node";
import { programName } from "./program-name.ts";

export const JOURNAL_SOCKET = "/run/systemd/journal/socket";

/** Source: sys/socket.h and sys/un.h of Linux. */
const AF_UNIX = 1;
const SOCK_DGRAM_NONBLOCK_CLOEXEC = 2 | 0o4000 | 0o2000000;
const SOCKADDR_UN_BYTES = 110;

/** The priorities of syslog(3). */
const PRIORITIES: Readonly<Record<string, number>> = {
  debug: 7,
  info: 6,
  warn: 4,
  error: 3,
  fatal: 2,
};

/**
 * A datagram socket to journald. The C library opens it, since Node has no such sockets. Sends are
 * synchronous, so that a fatal line is out before the process exits.
 */
export class Journal {
  readonly #descriptor: number;
  readonly #connect: () => boolean;

  /** @throws Error if nothing listens at `path` */
  constructor(path: string) {
    const socket = linuxFunction("int socket(int, int, int)");
    const connect = linuxFunction("int connect(int, const void *, unsigned int)");
    if (socket === undefined || connect === undefined) {
      throw new Error("can't find journal (it needs 64-bit Linux)");
    }
    // struct sockaddr_un { unsigned short sun_family; char sun_path[108]; }
    const address = Buffer.alloc(SOCKADDR_UN_BYTES);
    new Uint16Array(address.buffer, address.byteOffset, 1)[0] = AF_UNIX;
    address.write(path, 2);
    this.#descriptor = socket(AF_UNIX, SOCK_DGRAM_NONBLOCK_CLOEXEC, 0);
    this.#connect = () => connect(this.#descriptor, address, address.length) === 0;
    if (this.#connect()) return;
    if (this.#descriptor >= 0) this.close();
    throw new Error(`can't find journal (can't connect to ${path})`);
  }

  /** Sends one entry. @throws EAGAIN if journald is behind, EMSGSIZE if the entry is too large */
  send(entry: Buffer): number {
    try {
      return writeSync(this.#descriptor, entry);
    } catch (error) {
      // journald may have restarted with a new socket.
      const { code } = error as NodeJS.ErrnoException;
      if ((code !== "ECONNREFUSED" && code !== "ENOTCONN") || !this.#connect()) throw error;
      return writeSync(this.#descriptor, entry);
    }
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}

/** The datagram for a JSON log line, which is shown as `message`. */
export function journalEntry(line: { readonly json: string; readonly message: string }): Buffer {
  const { level, caller = "" } = JSON.parse(line.json) as { level: string; caller?: string };
  return Buffer.concat([
    field("PRIORITY", String(PRIORITIES[level])),
    field("MESSAGE", line.message),
    field("PACKAGE", dirname(caller)),
    field("SYSLOG_IDENTIFIER", programName()),
  ]);
}

/** `NAME=value\n`, or for a value with a newline: `NAME\n`, its length as uint64 LE, `value\n`. */
function field(name: string, value: string): Buffer {
  if (!value.includes("\n")) return Buffer.from(`${name}=${value}\n`);
  const length = Buffer.alloc(8);
  length.writeBigUInt64LE(BigInt(Buffer.byteLength(value)));
  return Buffer.concat([Buffer.from(`${name}\n`), length, Buffer.from(`${value}\n`)]);
}
