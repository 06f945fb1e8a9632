import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startEmbedded } from "../embed.js";

test("a start names a stored alarm, and stored peer URLs that differ from those given", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "kvorum-stored-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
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
