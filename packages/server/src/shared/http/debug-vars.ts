import { getHeapStatistics } from "node:v8";
import { residentBytes } from "../observe/process-metrics.ts";

/**
 * The endpoint /debug/vars in the layout of Go's expvar: one variable a line, sorted by name. A
 * bigint is written as a number.
 */
export function formatDebugVars(variables: Readonly<Record<string, unknown>>): string {
  const lines = Object.keys(variables)
    .sort()
    .map((name) => `${JSON.stringify(name)}: ${toJson(variables[name])}`);
  return `{\n${lines.join(",\n")}\n}\n`;
}

function toJson(value: unknown): string {
  if (typeof value === "bigint") return value.toString();
  if (Array.isArray(value)) return `[${value.map(toJson).join(",")}]`;
  if (typeof value !== "object" || value === null) return JSON.stringify(value) ?? "null";
  const pairs = Object.entries(value).map(
    ([name, part]) => `${JSON.stringify(name)}:${toJson(part)}`,
  );
  return `{${pairs.join(",")}}`;
}

/**
 * The process's debug variables, under Go's names. memstats holds those of Go's statistics that
 * have a counterpart in Node.
 * @param commandLine as it may be shown to anyone who can reach the port
 */
export function processDebugVars(
  commandLine: readonly string[],
  { fileDescriptorLimit }: { readonly fileDescriptorLimit: number | undefined },
): Readonly<Record<string, unknown>> {
  const heap = getHeapStatistics();
  return {
    cmdline: commandLine,
    ...(fileDescriptorLimit === undefined ? {} : { file_descriptor_limit: fileDescriptorLimit }),
    memstats: {
      Alloc: heap.used_heap_size,
      Sys: residentBytes() ?? 0,
      HeapAlloc: heap.used_heap_size,
      HeapSys: heap.total_heap_size,
      HeapInuse: heap.used_heap_size,
      HeapIdle: heap.total_heap_size - heap.used_heap_size,
      OtherSys: heap.external_memory,
    },
  };
}
