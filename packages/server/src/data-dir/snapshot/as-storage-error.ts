import { isError } from "@kvorum/base";
import { fromSystemError } from "../storage-error.ts";

/** Wraps a file system error in a StorageError. Errors of an engine or a format pass unchanged. */
export function asStorageError(error: unknown, action: string, path: string): unknown {
  const isSystemError = isError(error) && "syscall" in error;
  return isSystemError ? fromSystemError(error, action, path) : error;
}
