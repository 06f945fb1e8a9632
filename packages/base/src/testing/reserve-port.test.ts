import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { runProgram } from "./processes.ts";
import { reservePort } from "./reserve-port.ts";

const MODULE = new URL("./reserve-port.ts", import.meta.url).href;

test("a reserved port can be bound, and bound again", async () => {
  const port = await reservePort();
  for (let starts = 0; starts < 2; starts++) {
    const server = createServer().listen(port, "127.0.0.1");
    await once(server, "listening");
    expect(server.address()).toMatchObject({ port });
    await once(server.close(), "close");
  }
});

test("no process gets a reserved port, although nothing listens on it", async () => {
  const port = await reservePort();
  await expect(reservePort([port, port + 1])).rejects.toThrow("reserved or in use");
  const script = `await (await import("${MODULE}")).reservePort([${port}, ${port + 1}])`;
  const other = runProgram(process.execPath, ["--input-type=module", "-e", script]);
  await expect(other).rejects.toThrow(`all ports from ${port} to ${port} are reserved`);
});

test("a port on which another program listens is not given out", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await expect(reservePort([port, port + 1])).rejects.toThrow("reserved or in use");
});
