import { bytesToLatin1, latin1ToBytes, utf8 } from "@kvorum/base";
import { badArguments } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import { readQuoted } from "../../cli/go-words.ts";

/** Arguments are UTF-8 without NUL, so other keys can be named only with escapes. */
export const escapedFlag = flag.bool("read escapes such as \\xff in the key, as du prints them");

/**
 * The key or prefix that an argument names. With --escaped it is the inverse of `Report.text`; the
 * quotation marks are optional, since a shell removes them.
 * @throws CtlError "badArguments"
 */
export function keyArgument(text: string, { escaped }: { readonly escaped: boolean }): Uint8Array {
  if (!escaped) return utf8(text);
  const given = bytesToLatin1(utf8(text));
  const read = readQuoted(given.startsWith('"') ? given : `"${given}"`);
  if (read?.rest === "") return latin1ToBytes(read.text);
  const remedy = 'write a byte as \\xff, a backslash as \\\\ and a quotation mark as \\"';
  throw badArguments(`--escaped can't read the key ${text}: ${remedy}`);
}
