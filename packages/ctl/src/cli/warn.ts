import { goQuote } from "@kvorum/base";
import type { Io } from "./io.js";
import type { Verb } from "./verb.js";

/** Warns about input that etcd's tools also accept, but that is probably a mistake. */
export function warn(io: Io, text: string): void {
  io.stderr.write(`Warning: ${text}\n`);
}

/** Names the first argument that the verb will ignore, if there is one. */
export function warnOfSurplus(
  io: Io,
  { name, argsUsed }: Pick<Verb<unknown>, "name" | "argsUsed">,
  args: readonly (string | Uint8Array)[],
): void {
  const surplus = argsUsed === undefined ? undefined : args[argsUsed];
  if (surplus === undefined) return;
  const reason =
    argsUsed === 0
      ? "it takes only flags, written as --name=value"
      : `it takes at most ${argsUsed} arguments; quote a text that has spaces`;
  warn(io, `${name} ignores ${goQuote(surplus)}: ${reason}`);
}
