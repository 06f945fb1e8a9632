import type { Client } from "@kvorum/client";
import { expect } from "vitest";
import { kvorumctl } from "../../packages/ctl/src/ctl/kvorumctl-tool.ts";
import { type RunOptions, run } from "../../packages/ctl/src/test-support.ts";
import { eventually } from "./cluster.ts";

/** kvorumctl in this process, against these endpoints. */
export function ctlAt(...endpoints: string[]) {
  const globals = [`--endpoints=${endpoints}`, "--command-timeout=60s", "--dial-timeout=60s"];
  const text = (words: readonly string[], options?: RunOptions) =>
    run(kvorumctl, [...globals, ...words], options);
  const json = async (...words: string[]) => {
    const { code, out, err } = await text(["-w", "json", ...words]);
    expect(code, err).toBe(0);
    return JSON.parse(out);
  };
  return { text, json };
}

export const base64 = (text: string) => Buffer.from(text).toString("base64");

/**
 * Writes until the member knows the write's time, which it may not on a starved machine.
 * @returns the revision, and its time in RFC 3339
 */
export function datedWrite(client: Client, write: () => Promise<{ header: { revision: number } }>) {
  return eventually("a write whose time is known", 60_000, async () => {
    const { revision } = (await write()).header;
    const timeMs = Number((await client.diagnostics.revisionTimes([revision])).timesMs[0]);
    return timeMs === 0 ? undefined : { revision, time: new Date(timeMs).toISOString() };
  });
}

/** The keys under a prefix with their values and leases. */
export async function stateOf({ kv }: Client, prefix: string, revision = 0) {
  const { kvs } = await kv.get(prefix, { prefix: true, revision });
  return kvs.map(({ key, value, lease }) => [key.toString("latin1"), value.toString("hex"), lease]);
}
