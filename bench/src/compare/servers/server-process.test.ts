import { createServer } from "node:net";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, it, onTestFinished } from "vitest";
import { freeAddresses } from "./addresses.ts";
import { startMembers } from "./host.ts";
import { startServer } from "./server-process.ts";
import { kvorumTarget } from "./target.ts";

const TAKEN = /EADDRINUSE|address already in use/i;

function scratch(): string {
  const directory = scratchDirectory("ports");
  return directory;
}

/** A port that accepts connections and never responds. */
async function silentPort(): Promise<number> {
  const server = createServer((socket) => onTestFinished(() => void socket.destroy()));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return (server.address() as { port: number }).port;
}

it("does not take another server on its port for the one that it started", async () => {
  const [target, directory] = [await kvorumTarget("memory"), scratch()];
  const other = await startServer(target, { dataDir: join(directory, "other") });
  onTestFinished(() => other.stop());
  await expect(
    startServer(target, { dataDir: join(directory, "own"), endpoint: other.endpoint }),
  ).rejects.toThrow(TAKEN);
});

it("ends a cluster's start when a member's port is taken by a program that never responds", async () => {
  const [target, directory, taken] = [await kvorumTarget("memory"), scratch(), await silentPort()];
  const members = (await freeAddresses(2)).map((peerAddress, i) => ({
    name: `m${i}`,
    peerAddress,
  }));
  const starts = members.map((member, i) => ({
    dataDir: join(directory, member.name),
    place: { ...member, members },
    ...(i === 1 && { endpoint: `127.0.0.1:${taken}` }),
  }));
  await expect(startMembers(target, starts)).rejects.toThrow(TAKEN);
});
