import type { Writable } from "node:stream";
import { peerLimits } from "../limits.js";

const CRLF = Buffer.from("\r\n");

/**
 * Writes one chunk of an HTTP body (RFC 9112, 7.1) with one system call; node:http would make
 * several. Most chunks hold a message or two, which are cheaper to copy than to write part by part.
 * @param chunk its parts, which must not change until `onTaken`, and their total length, at least 1
 */
export function writeChunk(
  socket: Writable,
  chunk: { readonly parts: readonly Buffer[]; readonly bytes: number },
  onTaken: () => void,
): void {
  const { parts, bytes } = chunk;
  const head = `${bytes.toString(16)}\r\n`;
  if (bytes >= peerLimits.referencedDataBytesMin) {
    socket.cork();
    socket.write(head, "latin1");
    for (let i = 0; i < parts.length; i++) socket.write(parts[i]!);
    socket.write(CRLF, onTaken);
    socket.uncork();
    return;
  }
  const whole = Buffer.allocUnsafe(head.length + bytes + CRLF.length);
  let at = 0;
  for (; at < head.length; at++) whole[at] = head.charCodeAt(at);
  for (let i = 0; i < parts.length; i++) {
    whole.set(parts[i]!, at);
    at += parts[i]!.length;
  }
  whole.set(CRLF, at);
  socket.write(whole, onTaken);
}
