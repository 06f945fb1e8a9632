// A fence ties a write to a lock or a leadership. A write either honours its fence or refuses it.
import { ClientError } from "./client-error.ts";

/** Whether the options name a fence, even one that is undefined. */
export function hasFence(options: unknown): boolean {
  return "fence" in Object(options);
}

/** For a write that the server can't make conditional. @throws ClientError "OPTIONS" */
export function refuseFence(options: unknown): void {
  if (!hasFence(options)) return;
  const remedy = "give it in the options of kv.put, delete, txn, transact or update";
  throw new ClientError("OPTIONS", `a fence would have no effect here: ${remedy}`);
}
