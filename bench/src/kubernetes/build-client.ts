import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { BenchError } from "../bench-error.ts";

/** Where the program's sources are. */
export const SOURCES = dirname(
  fileURLToPath(new URL("../../kubernetes-client/go.mod", import.meta.url)),
);
/** How much of a failed `go` command's output is kept; the reason is at its end. */
const REASON_CHARS_MAX = 1000;

const run = promisify(execFile);

/**
 * Builds the Go program that makes the load, once for each state of its sources, in the user's cache.
 * @param onBuild told before a build, which takes a minute or two on a machine that has built no Go
 * @returns its path
 * @throws BenchError "CLIENT" with the reason, such as that there is no Go
 */
export async function buildClient(onBuild: () => void): Promise<string> {
  const { stdout: version } = await go(["version"]);
  const hash = createHash("sha256").update(version);
  for (const name of readdirSync(SOURCES).sort()) {
    hash.update(name).update(readFileSync(join(SOURCES, name)));
  }
  const cache = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "kvorum-bench");
  const program = join(cache, `kubernetes-client-${hash.digest("hex").slice(0, 16)}`);
  if (existsSync(program)) return program;
  onBuild();
  mkdirSync(cache, { recursive: true });
  // Another bench may be building too: the last to finish replaces the program with the same one.
  const draft = `${program}.${process.pid}`;
  await go(["build", "-mod=readonly", "-trimpath", "-buildvcs=false", "-o", draft, "."]);
  renameSync(draft, program);
  return program;
}

async function go(args: readonly string[]): Promise<{ readonly stdout: string }> {
  const env = { ...process.env, GOWORK: "off" };
  try {
    return await run("go", [...args], { cwd: SOURCES, env });
  } catch (cause) {
    const { code, stderr } = cause as { readonly code?: unknown; readonly stderr?: string };
    const reason =
      code === "ENOENT"
        ? "there is no `go` on PATH; install it from https://go.dev/dl/"
        : `\`go ${args[0]}\` failed:\n${String(stderr ?? cause).slice(-REASON_CHARS_MAX)}`;
    const what = "etcd's Go client, which makes this load, can't be built";
    throw new BenchError("CLIENT", `${what}: ${reason.trimEnd()}`, { cause });
  }
}
