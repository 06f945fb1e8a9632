import { stackOf } from "@kvorum/base";
import { BackendError, type BackendErrorCode } from "../../port/port.ts";
import { toBackendError } from "./backend-errors.ts";

/** An error as it crosses threads. */
export interface SentError {
  readonly code: BackendErrorCode;
  readonly message: string;
  readonly remedy?: string | undefined;
  /** The stack in the thread that threw it, with those of its causes. */
  readonly stack?: string | undefined;
}

/** @param file what to name in the message, unless `error` is a `BackendError` already */
export function sentError(error: unknown, file: string): SentError {
  const found = toBackendError(error, file);
  return { code: found.code, message: found.message, remedy: found.remedy, stack: stackOf(found) };
}

/** The receiving thread's own stack would only show the delivery of the message. */
export function receivedError({ code, message, remedy, stack }: SentError): BackendError {
  const error = new BackendError(code, message, { remedy });
  if (stack !== undefined) error.stack = stack;
  return error;
}
