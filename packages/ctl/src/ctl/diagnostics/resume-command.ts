import { goQuote, shellWord, utf8 } from "@kvorum/base";
import type { CtlContext } from "../context.ts";
import type { globals } from "../globals.ts";

/** The flags that lead to the same cluster. Passwords and tokens are never printed. */
const CONNECTION_FLAGS = [
  "endpoints",
  "discovery-srv",
  "discovery-srv-name",
  "insecure-discovery",
  "user",
  "cacert",
  "cert",
  "key",
  "insecure-transport",
  "insecure-skip-tls-verify",
] as const satisfies readonly (keyof typeof globals)[];

export interface Resumption {
  readonly key: string;
  readonly prefix: boolean;
  readonly escaped: boolean;
  readonly toRevision: number;
  readonly plannedAt: number;
  readonly position: number;
}

/** The command that continues a revert, safe to paste into a shell. */
export function resumeCommand(context: CtlContext, at: Resumption): string {
  const { env } = context.io;
  const words = ["kvorumctl"];
  for (const name of CONNECTION_FLAGS) {
    const variable = name.toUpperCase().replaceAll("-", "_");
    // A flag that is also set in the environment is refused.
    if (!context.isSet(name) || env[`ETCDCTL_${variable}`] || env[`KVORUMCTL_${variable}`])
      continue;
    const value = String(context.flags[name]);
    words.push(`--${name}=${name === "user" ? value.split(":")[0] : value}`);
  }
  words.push("revert", ...(at.prefix ? ["--prefix"] : []), `--to-revision=${at.toRevision}`);
  if (at.escaped) words.push("--escaped");
  words.push(`--resume=${at.plannedAt}:${at.position}`, "--yes", "--", at.key);
  return words.map(quoted).join(" ");
}

/** Control characters would act on the terminal even inside quotes, so they become escapes. */
function quoted(word: string): string {
  const isPrintable = !/\\[^\\"]/.test(goQuote(word).replaceAll("\\\\", ""));
  // zsh expands a word that begins with "=".
  if (isPrintable) return word.startsWith("=") ? `''${shellWord(word)}` : shellWord(word);
  const escaped = [...utf8(word)].map((byte) => {
    const char = String.fromCharCode(byte);
    return /[\w./:@=,+-]/.test(char) ? char : `\\${byte.toString(8).padStart(3, "0")}`;
  });
  return `$'${escaped.join("")}'`;
}
