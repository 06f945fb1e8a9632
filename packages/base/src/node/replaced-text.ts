import { readFileSync } from "node:fs";

/**
 * Finds the first of `texts` that Node has altered. Node reads arguments and variables as UTF-8 and
 * replaces invalid bytes, so two different names can become equal.
 * @param source where the texts come from; a variable is "NAME=value"
 * @returns its index; -1 if there is none, and always outside Linux
 */
export function findReplacedText(
  texts: readonly string[],
  source: "arguments" | "environment",
): number {
  if (!texts.some(isSuspicious)) return -1;
  const given = readGiven(source === "arguments" ? "/proc/self/cmdline" : "/proc/self/environ");
  if (given === undefined) return -1;
  // One character a byte, so that every text is found as it was given.
  const whole = new Set(given.toString("latin1").split("\0"));
  return texts.findIndex(
    (text) => isSuspicious(text) && !whole.has(Buffer.from(text).toString("latin1")),
  );
}

function isSuspicious(text: string): boolean {
  return text.includes("\ufffd");
}

function readGiven(path: string): Buffer | undefined {
  try {
    return readFileSync(path);
  } catch {
    return undefined;
  }
}
