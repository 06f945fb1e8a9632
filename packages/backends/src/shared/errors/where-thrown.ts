import { isError } from "@kvorum/base";
import { withSourceLines } from "@kvorum/base/node";

/** These come from a mistake in code, not from a disk or a library's refusal. */
const BUGS = ["TypeError", "RangeError", "ReferenceError", "SyntaxError", "AssertionError"];

/**
 * The file and line of a programming error, to append to a message; "" for any other error. A
 * library's frames are passed over, since the mistake is more likely in the engine that called it.
 */
export function whereThrown(error: unknown): string {
  if (!isError(error) || !BUGS.includes(error.name)) return "";
  const frames = (error.stack ?? "").matchAll(/^ +at (?:.*? \()?(?:async )?(.+:\d+:\d+)\)?$/gm);
  const lines = [...frames].map((frame) => frame[1]!).filter((line) => !line.startsWith("node:"));
  const line = lines.find((each) => !each.includes("/node_modules/")) ?? lines[0];
  if (line === undefined) return "";
  return ` (${error.name} at ${withSourceLines(line).replace(/(?<=:\d+):\d+$/, "")})`;
}
