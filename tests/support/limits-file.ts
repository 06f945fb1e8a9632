import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";

/** A file for --limits-file. `write` replaces it atomically. */
export function limitsFile(text: string): { readonly path: string; write(text: string): void } {
  const path = join(scratchDirectory("limits"), "limits.yaml");
  const write = (content: string): void => {
    writeFileSync(`${path}.new`, content);
    renameSync(`${path}.new`, path);
  };
  write(text);
  return { path, write };
}

/** The value of one series, written as in /metrics; undefined if it is absent. */
export async function seriesOf(endpoint: string, series: string): Promise<number | undefined> {
  const text = await (await fetch(`http://${endpoint}/metrics`)).text();
  const line = text.split("\n").find((each) => each.startsWith(`${series} `));
  return line === undefined ? undefined : Number(line.slice(series.length));
}
