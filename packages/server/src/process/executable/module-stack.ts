import { BackendError, isEngineName } from "@kvorum/backends";
import { isError, stackOf } from "@kvorum/base";
import type { Config } from "../../shared/config/config.js";

/**
 * The stack of a failed start, if an engine module's own code may have caused it. A misspelt name,
 * or a module that is no engine, gets its message alone.
 */
export function moduleStack(error: unknown, { backend }: Config): string | undefined {
  const names = [backend.engine, backend.previousEngine].flatMap((it) => it?.split("?", 1) ?? []);
  return names.every(isEngineName) || isNoEngine(error) ? undefined : stackOf(error);
}

function isNoEngine(error: unknown): boolean {
  const refusal = isError(error) ? error.cause : undefined;
  if (!(refusal instanceof BackendError) || refusal.code !== "ENGINE") return false;
  const { cause } = refusal;
  return !isError(cause) || ("code" in cause && /MODULE_NOT_FOUND$/.test(String(cause.code)));
}
