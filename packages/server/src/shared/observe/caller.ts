import { withSourceLines } from "@kvorum/base/node";

const LOCATION = /([^/\\(]+[/\\][^/\\:]+:\d+)(?::\d+)?\)?$/;

/**
 * Where `entry` was called from, as "folder/file.ts:12", the format of etcd's log. Takes a few
 * microseconds, so only for lines that are written.
 */
export function callerOf(entry: (...args: never[]) => unknown): string {
  const limit = Error.stackTraceLimit;
  // An assignment would throw under --frozen-intrinsics.
  Reflect.set(Error, "stackTraceLimit", 1);
  const holder: { stack?: string } = {};
  Error.captureStackTrace(holder, entry);
  Reflect.set(Error, "stackTraceLimit", limit);
  const frame = withSourceLines(holder.stack?.split("\n", 2)[1] ?? "");
  return LOCATION.exec(frame)?.[1] ?? "";
}
