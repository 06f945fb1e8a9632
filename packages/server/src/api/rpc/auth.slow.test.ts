import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { startEmbedded } from "../../embed.ts";

const SECRET = "open-sesame";
const noPassword = { no_password: true };

/** Every request that has a password field, accepted or refused, with its HTTP status. */
const REQUESTS: readonly (readonly [path: string, body: object, status: number])[] = [
  ["user/add", { name: "root", password: SECRET }, 200],
  ["user/add", { name: "root", password: SECRET }, 400],
  ["user/add", { name: "", password: SECRET, options: noPassword }, 400],
  ["user/add", { name: "by-certificate", password: SECRET, options: noPassword }, 200],
  ["user/add", { name: "wrong-field", hashedPassword: SECRET, options: noPassword }, 200],
  ["user/add", { name: "both-fields", password: SECRET, hashedPassword: SECRET }, 200],
  ["user/changepw", { name: "root", password: SECRET, hashedPassword: SECRET }, 200],
  ["user/changepw", { name: "by-certificate", password: SECRET }, 200],
  ["user/changepw", { name: "nobody", password: SECRET }, 400],
  ["authenticate", { name: "root", password: SECRET }, 400],
  ["user/grant", { user: "root", role: "root" }, 200],
  ["enable", {}, 200],
  ["authenticate", { name: "root", password: SECRET }, 200],
  ["authenticate", { name: "root", password: `${SECRET}!` }, 400],
  ["authenticate", { name: "by-certificate", password: SECRET }, 500],
  ["user/add", { name: "anonymous", password: SECRET, options: noPassword }, 400],
];

test("no request leaves a clear password in the data directory or in a log line", async () => {
  const directory = scratchDirectory("passwords");
  const lines: unknown[] = [];
  const server = await startEmbedded({
    dataDir: directory,
    flags: { "bcrypt-cost": "4", "log-level": "debug", "warning-apply-duration": "1ns" },
    onLogLine: (line) => lines.push(line),
  });
  try {
    for (const [path, body, status] of REQUESTS) {
      const url = `http://${server.endpoints[0]}/v3/auth/${path}`;
      const response = await fetch(url, { method: "POST", body: JSON.stringify(body) });
      expect(response.status, `${path}: ${await response.text()}`).toBe(status);
    }
  } finally {
    await server.stop();
  }
  const holding = async (text: string) => {
    const found: string[] = [];
    for (const name of await readdir(directory, { recursive: true })) {
      if (!/\.(wal|mdb)$/.test(name)) continue;
      if ((await readFile(join(directory, name))).includes(text)) found.push(name);
    }
    return found;
  };
  // The search does find what the log holds.
  expect(await holding("by-certificate")).toContainEqual(expect.stringMatching(/\.wal$/));
  expect(await holding(SECRET)).toEqual([]);
  expect(JSON.stringify(lines)).toContain("by-certificate");
  expect(JSON.stringify(lines)).not.toContain(SECRET);
});
