import type { Socket } from "node:net";

/** The address of a socket's other end, without its port; "@" for a Unix socket. */
export function hostOf(socket: Socket): string {
  return ipOf(socket) ?? "@";
}

/** A dual-stack listener reports IPv4 clients as "::ffff:a.b.c.d"; this returns "a.b.c.d". */
export function ipOf(socket: Socket): string | undefined {
  return socket.remoteAddress?.replace(/^::ffff:(?=.*\.)/, "");
}
