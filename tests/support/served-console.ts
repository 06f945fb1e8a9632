import { once } from "node:events";
import { createInterface } from "node:readline";
import { spawnProgram } from "@kvorum/base/testing";

/** `kvorumctl ui` as a process of its own. */
export interface ServedConsole {
  /** The newest address, which opens the console once. */
  address(): string;
  /** Resolves to the exit code. */
  stop(): Promise<number | null>;
}

/** @param command runs kvorumctl */
export async function startServedConsole(
  command: readonly string[],
  args: readonly string[],
  cwd?: string,
): Promise<ServedConsole> {
  const [file, ...first] = command;
  const child = spawnProgram(file!, [...first, "ui", "--no-browser", ...args], {
    stdio: ["ignore", "pipe", "inherit"],
    cwd,
  });
  const ended = once(child, "exit").then(([code]) => code as number | null);
  const lines = createInterface(child.stdout!);
  let address = "";
  lines.on("line", (line) => {
    address = line;
  });
  const early = ended.then((code) => {
    throw new Error(`kvorumctl ui ended with ${code} before it served`);
  });
  await Promise.race([once(lines, "line"), early]);
  return {
    address: () => address,
    stop() {
      child.kill("SIGINT");
      return ended;
    },
  };
}

/** What a browser does with such an address. */
export async function enterConsole(address: string): Promise<{ url: string; cookie: string }> {
  const [url = "", key] = address.split("#");
  const headers = { "Content-Type": "application/json" };
  const body = JSON.stringify({ key });
  const entered = await fetch(`${url}enter`, { method: "POST", headers, body });
  if (!entered.ok) throw new Error(`${entered.status}: ${await entered.text()}`);
  return { url, cookie: entered.headers.get("set-cookie")!.split(";", 1)[0]! };
}
