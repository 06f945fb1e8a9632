import { on, once } from "node:events";
import { type ClientOptions, WebSocket } from "ws";

export interface OpenOptions extends ClientOptions {
  readonly protocols?: string[];
}

/** A client of the gateway over WebSocket. @throws Error with the status of a refused handshake */
export async function openWebSocket(url: string, { protocols, ...options }: OpenOptions = {}) {
  const socket = new WebSocket(url, protocols, options);
  const messages = on(socket, "message");
  const closed = new Promise<number>((resolve) => socket.on("close", resolve));
  await once(socket, "open");
  return {
    socket,
    /** Resolves to the status with which the connection was closed. */
    closed,
    send: (message: object) => socket.send(JSON.stringify(message)),
    /** The next message, which must be text. */
    async next(): Promise<unknown> {
      const [data, isBinary] = (await messages.next()).value as [Buffer, boolean];
      if (isBinary || data.includes("\n")) throw new Error(`not one line of text: ${data}`);
      return JSON.parse(data.toString());
    },
  };
}
