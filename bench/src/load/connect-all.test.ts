import { createServer, type Server, type Socket } from "node:net";
import { afterEach, describe, expect, it } from "vitest";
import { connectAll } from "./connect-all.ts";

/** An empty SETTINGS frame: all that a client waits for. */
const SETTINGS = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);

let server: Server | undefined;

afterEach(() => server?.close());

async function serve(onConnection: (socket: Socket) => void): Promise<string> {
  const listening = createServer(onConnection);
  server = listening;
  await new Promise<void>((resolve) => listening.listen(0, "127.0.0.1", resolve));
  const address = listening.address();
  return `127.0.0.1:${typeof address === "object" ? address?.port : ""}`;
}

describe("connectAll", () => {
  it("asks for no more than a hundred at a time", async () => {
    let [waiting, waitingMost] = [0, 0];
    const endpoint = await serve((socket) => {
      waitingMost = Math.max(waitingMost, ++waiting);
      setTimeout(() => {
        waiting--;
        socket.write(SETTINGS);
      }, 20);
      socket.on("error", () => {}).resume();
    });
    const connections = await connectAll({
      endpoints: [endpoint],
      tls: undefined,
      connections: 250,
    });
    expect(connections.filter((each) => each.closedBecause === undefined)).toHaveLength(250);
    expect(waitingMost).toBeLessThanOrEqual(100);
    for (const connection of connections) connection.close();
  });

  it("leaves none open when one fails", async () => {
    const open = new Set<Socket>();
    const endpoint = await serve((socket) => {
      open.add(socket.on("error", () => {}).resume());
      if (open.size > 150) socket.destroy();
      else socket.write(SETTINGS);
    });
    const all = connectAll({ endpoints: [endpoint], tls: undefined, connections: 200 });
    await expect(all).rejects.toMatchObject({ code: "CONNECTION" });
    await Promise.all(
      [...open].map(
        (socket) => socket.closed || new Promise((resolve) => socket.on("close", resolve)),
      ),
    );
  });
});
