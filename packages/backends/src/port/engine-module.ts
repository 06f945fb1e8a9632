/** The module's `engine` export, or its default. CommonJS exports are found under the default. */
export function exportedEngine(module: unknown): unknown {
  const direct = property(module, "engine");
  if (direct !== undefined) return direct;
  const fallback = property(module, "default");
  return property(fallback, "engine") ?? property(fallback, "default") ?? fallback;
}

/** Why an exported value is not an engine; undefined if it is one. */
export function faultOf(engine: unknown): string | undefined {
  if (engine === undefined) return 'it exports neither "engine" nor a default';
  const name = property(engine, "name");
  if (typeof name !== "string" || name === "") return 'its "name" is not a non-empty string';
  if (typeof property(engine, "open") !== "function") return 'its "open" is not a function';
  const capabilities = property(engine, "capabilities");
  if (typeof property(capabilities, "persistent") !== "boolean") {
    return 'its "capabilities.persistent" is not a boolean';
  }
  return faultOfCapabilities(capabilities);
}

/** Why an engine or a store with these optional capabilities is refused; undefined if it is not. */
export function faultOfCapabilities(capabilities: unknown): string | undefined {
  // The engine's next commit would overwrite the values that Kvorum keeps.
  if (property(capabilities, "zeroCopyReads")) {
    return 'it declares "zeroCopyReads", but Kvorum keeps what "get" returns: return a copy, and remove that capability';
  }
  const deletedBytesMax = property(capabilities, "deletedBytesMax") ?? 1;
  if (typeof deletedBytesMax !== "number" || !(deletedBytesMax > 0)) {
    return `its "deletedBytesMax" is ${String(deletedBytesMax)}, not a positive number of bytes`;
  }
  return undefined;
}

function property(value: unknown, name: string): unknown {
  if ((typeof value !== "object" && typeof value !== "function") || value === null)
    return undefined;
  return (value as Readonly<Record<string, unknown>>)[name];
}
