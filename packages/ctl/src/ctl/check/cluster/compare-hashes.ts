import { pause } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { ClientError } from "@kvorum/client";
import { type MemberLink, reasonOf, rethrowRefusedUser, verified } from "./member-link.ts";

export type Comparison =
  | {
      readonly result: "agree" | "differ";
      readonly revision: number;
      /** By member id; undefined for a member that has caught up, and yet lacks the revision. */
      readonly hashes: ReadonlyMap<bigint, number | undefined>;
    }
  | { readonly result: "not compared"; readonly reason: string };

export interface HashOptions {
  readonly timeoutMs: number;
  /** The size of the largest store. */
  readonly storeBytes: number;
}

/** How often a comparison is begun anew because of a compaction, and the pause before that. */
const ATTEMPTS_MAX = 30;
const ATTEMPT_PAUSE_MS = 100;
/** A hash reads the whole store, so its timeout grows by the time that this rate would take. */
const HASH_BYTES_PER_MS_MIN = 1_000;

/** Compares HashKV at one revision, which includes every write that was acknowledged before. */
export async function compareHashes(
  links: readonly MemberLink[],
  options: HashOptions,
): Promise<Comparison> {
  if (links.length < 2) return { result: "not compared", reason: "that takes two voters" };
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    try {
      const comparison = await compareOnce(links, options);
      if (comparison !== undefined) return comparison;
    } catch (error) {
      rethrowRefusedUser([error]);
      const isCompacted = error instanceof ClientError && error.refusal === "compacted";
      if (!isCompacted) return { result: "not compared", reason: reasonOf(error) };
    }
    await pause(nodeClock, ATTEMPT_PAUSE_MS);
  }
  return { result: "not compared", reason: `a compaction disturbed all ${ATTEMPTS_MAX} attempts` };
}

/** @returns undefined if the hashes say nothing, because of a compaction or a write */
async function compareOnce(
  links: readonly MemberLink[],
  { timeoutMs, storeBytes }: HashOptions,
): Promise<Comparison | undefined> {
  const read = (key: string, options: { readonly prefix: boolean }) =>
    Promise.all(
      links.map(async (link) =>
        verified(link, await link.client.kv.get(key, { ...options, countOnly: true, timeoutMs })),
      ),
    );
  // The highest revision, since the lowest would hide a member that has lost the last writes.
  const counts = await read("", { prefix: true });
  const newest = counts.reduce((a, b) => (b.header.revision > a.header.revision ? b : a));
  const { revision } = newest.header;
  // After another linearizable read, every sound member has that revision.
  const reached = (await read("health", { prefix: false })).map(({ header }) => header.revision);
  // For the revision of a compaction, etcd returns a hash that it remembers from before that
  // compaction, unless it has restarted since. For 0 it always hashes its store.
  const asked = reached.every((one) => one <= revision) ? 0 : revision;
  const call = { timeoutMs: timeoutMs + Math.ceil(storeBytes / HASH_BYTES_PER_MS_MIN) };
  const responses = await Promise.all(
    links.map(async (link, i) =>
      reached[i]! < revision
        ? undefined
        : verified(link, await link.client.maintenance.hashKv(asked, call)),
    ),
  );
  const hashes = new Map(links.map(({ memberId }, i) => [memberId, responses[i]?.hash]));
  const given = responses.filter((response) => response !== undefined);
  // etcd 3.5 names the hashed revision only in the header.
  if (given.some((one) => (asked || one.hashRevision || one.header.revision) !== revision)) return;
  const compacted = new Set(given.map(({ compactRevision }) => Math.max(0, compactRevision)));
  if (compacted.size > 1) return;
  if (new Set(hashes.values()).size === 1) return { result: "agree", revision, hashes };
  // Without any key, the hash also covers the records that a running compaction has yet to delete.
  if (newest.count === 0 && !compacted.has(0) && given.length === links.length) return;
  return { result: "differ", revision, hashes };
}
