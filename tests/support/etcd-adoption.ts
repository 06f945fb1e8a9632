import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runProgram } from "@kvorum/base/testing";
import { findV2Etcd, isBefore37 } from "./etcd-release.ts";
import { findEtcd } from "./processes.ts";
import { testUnless } from "./skip.ts";

const KVORUMUTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumutl.js", import.meta.url));

export const ADOPT = "--adopt-etcd-data";

/** The real etcd of a release, and a `test` that is skipped without it. */
export function etcdOf(release: "3.5" | "3.6" | "3.7" | "with v2"): {
  readonly path: string;
  readonly test: ReturnType<typeof testUnless>;
} {
  const variable = `KVORUM_TEST_ETCD${release === "3.7" ? "" : `_${release.replace(".", "")}`}`;
  let path = process.env[variable] || undefined;
  if (release === "3.7") path = isBefore37() ? undefined : findEtcd();
  if (release === "with v2") path = findV2Etcd();
  const where = release === "with v2" ? "on PATH" : `in ${variable} or from \`npm run test:etcd\``;
  const reason = path === undefined ? `no etcd ${release} ${where}` : undefined;
  return { path: path ?? "", test: testUnless(reason) };
}

/** Runs kvorumutl. @returns what it prints */
export async function utl(...args: string[]): Promise<string> {
  return (await runProgram(KVORUMUTL, args)).stdout;
}

export function convertToEtcd(dataDir: string, ...more: string[]): Promise<string> {
  return utl("convert", "--data-dir", dataDir, "--backend", "etcd", ...more);
}

export async function versionsAt(url: string) {
  const response = await fetch(`${url}/version`);
  return (await response.json()) as { readonly etcdcluster: string; readonly storage: string };
}

/** A WAL's segment is larger. It is mostly zeros, and to hash them takes as long as a start. */
const HASHED_BYTES_MAX = 32_000_000;

/**
 * The name of everything below a directory, with the hash of each file. A large file has its inode,
 * its size and the time of its last write instead.
 */
export function fingerprintOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .map((entry) => {
      const path = join(entry.parentPath, entry.name);
      if (!entry.isFile()) return path;
      const { ino, size, mtimeNs } = statSync(path, { bigint: true });
      if (size > HASHED_BYTES_MAX) return `${path} ${ino} ${size} ${mtimeNs}`;
      return `${path} ${createHash("sha1").update(readFileSync(path)).digest("hex")}`;
    })
    .sort();
}
