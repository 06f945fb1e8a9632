import { shownBackend } from "@kvorum/backends";
import { type Flag, findFlag } from "./flags.ts";

/** A command line as anybody may see it: secret values are "(hidden)". */
export function hideSecrets(argv: readonly string[]): readonly string[] {
  return argv.map((argument, index) => {
    const previous = findFlag(argv[index - 1]?.replace(/^--?/, "") ?? "");
    const asValue = previous === undefined ? argument : shownValue(previous, argument);
    if (asValue !== argument) return asValue;
    const [start = "", name = ""] = /^-{0,2}([^=]*)=/.exec(argument) ?? [];
    const flag = findFlag(name);
    return flag === undefined ? argument : start + shownValue(flag, argument.slice(start.length));
  });
}

/** A flag's value as anybody may see it. */
export function shownValue(flag: Flag, text: string): string {
  if (flag.secret) return "(hidden)";
  return flag.name === "backend" || flag.name === "previous-backend" ? shownBackend(text) : text;
}
