import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { systemCode } from "../system-code.ts";

/**
 * Below the ephemeral ports (Linux from 32768, macOS from 49152), so the kernel never assigns one to
 * an outgoing connection or to `listen(0)`. Between 22380 and 32379, which `kvorum cluster` uses.
 */
const PORTS = [23_000, 32_000] as const;
const HOST = "127.0.0.1";

/**
 * A free TCP port of 127.0.0.1 that no other test gets until this process ends. Use it whenever a
 * port is chosen before it is bound, is bound again after a restart, or must refuse connections.
 *
 * The reservation is a UDP socket with the same number. It doesn't block TCP, all processes of the
 * machine see it, and the kernel releases it even if this process is killed.
 *
 * @param range the candidates, as `[start, end)`
 * @throws Error if all of them are taken
 */
export async function reservePort([start, end]: readonly [
  number,
  number,
] = PORTS): Promise<number> {
  const count = end - start;
  const first = randomInt(count);
  for (let i = 0; i < count; i++) {
    const port = start + ((first + i) % count);
    if (await tryToReserve(port)) return port;
  }
  throw new Error(`all ports from ${start} to ${end - 1} are reserved or in use`);
}

/** "http://127.0.0.1:" with a port from `reservePort`. */
export async function reserveUrl(): Promise<string> {
  return `http://${HOST}:${await reservePort()}`;
}

async function tryToReserve(port: number): Promise<boolean> {
  const reservation = createSocket("udp4").unref();
  try {
    await once(reservation.bind(port, HOST), "listening");
    // A program that is no test may listen there.
    const probe = createServer((socket) => socket.destroy()).listen(port, HOST);
    await once(probe, "listening");
    await once(probe.close(), "close");
    return true;
  } catch (error) {
    reservation.close();
    if (systemCode(error) === "EADDRINUSE") return false;
    throw error;
  }
}
