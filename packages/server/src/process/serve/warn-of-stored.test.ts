import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEmbedded } from "../../embed.ts";
import { AuthRecords } from "../../state-machine/auth/auth-records.ts";

test("a start names a stored alarm, and stored peer URLs that differ from those given", async () => {
  const dataDir = scratchDirectory("stored");
  async function warningsOf(peerUrl: string, alarm?: object): Promise<string> {
    const lines: string[] = [];
    const flags = { "initial-advertise-peer-urls": peerUrl };
    const server = await startEmbedded({ dataDir, flags, onLogLine: (line) => lines.push(line) });
    const init = { method: "POST", body: JSON.stringify(alarm) };
    if (alarm)
      await (await fetch(`http://${server.endpoints[0]}/v3/maintenance/alarm`, init)).text();
    await server.stop();
    return lines.filter((line) => /alarm disarm|member update/.test(line)).join("");
  }
  expect(await warningsOf("http://127.0.0.1:1")).toBe("");
  expect(await warningsOf("http://localhost:2380"), "the flag's default").toBe("");
  expect(await warningsOf("http://127.0.0.1:2")).toContain('"stored":["http://127.0.0.1:1"]');
  const raised = { action: "ACTIVATE", alarm: "NOSPACE", memberID: 255 };
  expect(await warningsOf("http://127.0.0.1:1", raised)).toBe("");
  expect(await warningsOf("http://127.0.0.1:1")).toContain('"alarm":"NOSPACE","member-id":"ff"');
});

test("a start names a role that has a permission with an empty key", async () => {
  const roleOf = (name: string, key: string) => ({
    name: Buffer.from(name),
    keyPermission: [{ permType: 1, key: Buffer.from(key), rangeEnd: Buffer.from([0]) }],
  });
  // No request can store such a permission.
  const roles = vi.spyOn(AuthRecords.prototype, "roles");
  onTestFinished(() => roles.mockRestore());
  roles.mockReturnValue([roleOf("sound", "a"), roleOf("inherited", "")]);
  const lines: string[] = [];
  const server = await startEmbedded({ backend: "memory", onLogLine: (line) => lines.push(line) });
  await server.stop();
  expect(lines.filter((line) => line.includes("empty key"))).toEqual([
    expect.stringContaining('"role":"inherited"'),
  ]);
});
