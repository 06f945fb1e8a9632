import { goQuote, hexId } from "@kvorum/base";
import type { Member } from "@kvorum/client";
import { badArguments } from "../cli/ctl-error.ts";
import { parseInteger, saturated } from "../cli/flags.ts";

/** A lease id in hex. @throws CtlError "badArguments" with `what` in front */
export function parseLease(text: string, what: string): bigint {
  const id = parseInteger(text, { base: 16, isSigned: true, bits: 64 });
  if (typeof id === "bigint") return id;
  throw badArguments(`${what} (${reason("ParseInt", text, id)}), expecting ID in Hex`);
}

/** A member id in hex. @throws CtlError "badArguments" */
export function parseMember(text: string): bigint {
  const id = parseInteger(text, { base: 16, isSigned: false, bits: 64 });
  if (typeof id === "bigint") return id;
  throw badArguments(`bad member ID arg (${reason("ParseUint", text, id)}), expecting ID in Hex`);
}

/**
 * The id that a word means: a member's id wins over a name. An unknown id is left to the server to
 * refuse, as in etcdctl.
 * @throws CtlError "badArguments" for an unknown or ambiguous name
 */
export function memberCalled(
  word: string,
  members: readonly Pick<Member, "ID" | "name">[],
): bigint {
  const id = parseInteger(word, { base: 16, isSigned: false, bits: 64 });
  const named = members.filter(({ name }) => name === word).map(({ ID }) => ID);
  const isId = typeof id === "bigint";
  if (isId && (named.length === 0 || members.some(({ ID }) => ID === id))) return id;
  if (named.length === 1) return named[0]!;
  if (named.length > 1) {
    const ids = named.map(hexId).join(", ");
    throw badArguments(`${named.length} members are named ${goQuote(word)}: give one of ${ids}`);
  }
  const known = members.map(({ ID, name }) => `${hexId(ID)} ${name ? goQuote(name) : "unstarted"}`);
  throw badArguments(
    `no member has the name or ID ${goQuote(word)}: there are ${known.join(", ")}`,
  );
}

/** A decimal int64; a text with the reason when it is none. */
export function parseDecimal(text: string): number | { readonly fault: string } {
  const value = parseInteger(text, { base: 10, isSigned: true, bits: 64 });
  return typeof value === "bigint" ? saturated(value) : { fault: reason("ParseInt", text, value) };
}

/** Go's text for a number that can't be read. */
export function reason(what: string, text: string, why: string): string {
  return `strconv.${what}: parsing ${goQuote(text)}: ${why}`;
}
