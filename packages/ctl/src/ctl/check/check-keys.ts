import { randomBytes } from "node:crypto";
import { goQuote } from "@kvorum/base";
import type { Client } from "@kvorum/client";
import { CtlError } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import type { CtlContext } from "../context.ts";

/** How a check cleans up its keys when it ends. */
export interface Tidying {
  readonly "auto-compact": boolean;
  readonly "auto-defrag": boolean;
}

export const tidyingFlags = {
  "auto-compact": flag.bool("Compact storage with last revision after test is finished."),
  "auto-defrag": flag.bool("Defragment storage after test is finished."),
} as const;

/** The sizes of a load, by any of the names that etcdctl takes. @throws CtlError "badFeature" */
export function modelOf<Model>(
  models: Readonly<Record<"s" | "m" | "l" | "xl", Model>>,
  load: string,
): Model {
  const names = { small: "s", medium: "m", large: "l", xLarge: "xl" } as const;
  const name = Object.hasOwn(names, load) ? names[load as keyof typeof names] : load;
  if (Object.hasOwn(models, name)) return models[name as keyof typeof models];
  throw new CtlError("badFeature", `unknown load option ${load}`);
}

/** Keys below `prefix` are deleted at the end, so none may exist beforehand. @throws CtlError */
export async function requireNoKeys({ kv }: Client, prefix: string): Promise<void> {
  const { kvs } = await kv.get(prefix, { prefix: true, limit: 1 });
  if (kvs.length === 0) return;
  const how = `Delete with 'kvorumctl del --prefix ${prefix}' first`;
  throw new CtlError("invalidInput", `prefix ${goQuote(prefix)} has keys. ${how}`);
}

/** Returns a generator of random keys: the prefix, then `length` bytes. */
export function randomKeys(prefix: string, length: number): () => Uint8Array {
  const begin = Buffer.from(prefix);
  const zeros = Buffer.alloc(length - 8);
  return () => Buffer.concat([begin, randomBytes(8), zeros]);
}

/** Deletes the keys below `prefix`, and reclaims their space if asked to. */
export async function tidyUp(
  { io, wholeStoreTimeoutMs: timeoutMs }: CtlContext,
  { kv, maintenance, endpoints }: Client,
  { prefix, ...flags }: Tidying & { readonly prefix: string },
): Promise<void> {
  const { header } = await kv.delete(prefix, { prefix: true });
  if (flags["auto-compact"]) {
    io.stdout.write(`Compacting with revision ${header.revision}\n`);
    await kv.compact(header.revision, { physical: true, timeoutMs });
    io.stdout.write(`Compacted with revision ${header.revision}\n`);
  }
  if (!flags["auto-defrag"]) return;
  for (const endpoint of endpoints) {
    io.stdout.write(`Defragmenting ${goQuote(endpoint)}\n`);
    await maintenance.defragment({ endpoint, timeoutMs });
    io.stdout.write(`Defragmented ${goQuote(endpoint)}\n`);
  }
}

/** As many clients as the load has, each with its own connection. */
export async function openClients(context: CtlContext, count: number): Promise<Client[]> {
  const clients: Client[] = [];
  while (clients.length < count) clients.push(await context.client());
  return clients;
}
