import { messageOf } from "@kvorum/base";
import type { RecordStore } from "./buffer/record-store.ts";
import { MvccError } from "./error.ts";

/** Fails the store because a record is unreadable. @returns the error to throw to the reader */
export function failedRead(store: Pick<RecordStore, "fail">, cause: unknown): MvccError {
  store.fail(cause);
  return new MvccError("UNREADABLE", messageOf(cause), { cause });
}
