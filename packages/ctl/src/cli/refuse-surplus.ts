import { goQuote } from "@kvorum/base";
import { badArguments } from "./ctl-error.ts";
import type { Verb } from "./verb.ts";

/**
 * Refuses the arguments that etcd's tools drop.
 * @throws CtlError "badArguments", which names the first
 */
export function refuseSurplus(
  { name, argsUsed }: Pick<Verb<unknown>, "name" | "argsUsed">,
  args: readonly (string | Uint8Array)[],
): void {
  const surplus = argsUsed === undefined ? undefined : args[argsUsed];
  if (surplus === undefined) return;
  const reason =
    argsUsed === 0
      ? "it takes only flags, written as --name=value"
      : `it takes at most ${argsUsed} arguments; quote a text that has spaces`;
  throw badArguments(`${name} has no use for ${goQuote(surplus)}: ${reason}`);
}
