import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

type Environment = Readonly<Record<string, string | undefined>>;

/** What opens a file in the browser; undefined where there is no screen. */
function opener(env: Environment): string | undefined {
  if (process.platform === "darwin") return "open";
  const hasScreen = Boolean(env.DISPLAY) || Boolean(env.WAYLAND_DISPLAY);
  return process.platform === "linux" && hasScreen ? "xdg-open" : undefined;
}

/**
 * Opens an address in the browser, if there is one, through a file that redirects to it: the
 * address holds a secret, and anyone can read a process's arguments.
 * @returns a function that removes the file; call it once the address is open or no longer wanted
 */
export function openBrowser(address: string, env: Environment): () => void {
  const command = opener(env);
  if (command === undefined) return () => {};
  const directory = mkdtempSync(join(tmpdir(), "kvorum-ui-"));
  const file = join(directory, "open.html");
  const html = `<!doctype html><meta http-equiv="refresh" content="0; url=${address}">`;
  writeFileSync(file, html, { mode: 0o600 });
  const child = spawn(command, [file], { env, stdio: "ignore", detached: true });
  // The address is printed as well, so nothing is lost without such a program.
  child.once("error", () => {});
  child.unref();
  return () => rmSync(directory, { recursive: true, force: true });
}
