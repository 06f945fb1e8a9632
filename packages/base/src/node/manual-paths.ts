import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { packageUrl } from "./this-build.ts";

const PAGE = /(?<=^|[\s(])docs\/[\w/-]+\.md\b/g;

/**
 * Replaces each page of the manual that `text` names, such as docs/engines.md, with its absolute
 * path in this installation. Call it where a help or error text leaves the process.
 */
export function withManualPaths(text: string): string {
  if (!text.includes("docs/")) return text;
  return text.replace(PAGE, (page) => {
    const path = fileURLToPath(packageUrl(page));
    return existsSync(path) ? path : page;
  });
}
