import type { Logger } from "../../../shared/observe/logger.js";

/**
 * Reads OTEL_RESOURCE_ATTRIBUTES, "key=value,key=value", as etcd's Go SDK does. The JavaScript SDK
 * would silently drop the whole list for one "=" in a value, or one malformed pair.
 */
export function parseResourceAttributes(list: string, logger: Logger): Record<string, string> {
  const warn = (error: string) => logger.warn("malformed OTEL_RESOURCE_ATTRIBUTES", { error });
  const attributes = new Map<string, string>();
  for (const pair of list.split(",")) {
    const at = pair.indexOf("=");
    const [key, value] = [pair.slice(0, Math.max(0, at)).trim(), pair.slice(at + 1).trim()];
    if (key === "") {
      if (pair.trim() !== "") warn(`${JSON.stringify(pair)} is left out: write key=value`);
      continue;
    }
    try {
      attributes.set(key, decodeURIComponent(value));
    } catch {
      warn(`the value of ${JSON.stringify(key)} is taken as it is: write "%" as "%25"`);
      attributes.set(key, value);
    }
  }
  return Object.fromEntries(attributes);
}
