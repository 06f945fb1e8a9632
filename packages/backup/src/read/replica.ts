import type { LogIndex, MainRevision } from "@kvorum/base";
import type { Manifest } from "../format/headers.ts";

/** What an entry may do if it succeeds: make a revision, change users or roles, or enable auth. */
export type EntryEffect = "revision" | "users" | "authEnable" | "other";

/** The interface of the offline store into which an archive is replayed. No lease expires in it. */
export interface Replica {
  readonly revision: MainRevision;
  readonly authRevision: number;
  /**
   * Applies an entry as a member does; a request that members refused is refused again.
   * @returns a promise for backpressure: the next entry waits for it
   */
  apply(entry: Uint8Array, index: LogIndex): Promise<void> | undefined;
  /**
   * Classifies an entry without applying it. "users" is any request that advances the auth
   * revision, which includes disabling authentication. Enabling it doesn't advance that revision;
   * it is "authEnable" while authentication is off, and otherwise "other".
   */
  effectOf(entry: Uint8Array): EntryEffect;
  /**
   * A hash of each part of the replicated state. The keys name the parts in messages, such as
   * "keys".
   */
  digest(): Promise<Readonly<Record<string, string>>>;
  /** Discards the store. */
  close(): Promise<void>;
}

/** Creates a replica from a base. If `content` throws, it cleans up and rethrows that error. */
export type OpenReplica<Opened extends Replica = Replica> = (
  manifest: Manifest,
  content: AsyncIterable<Buffer>,
) => Promise<Opened>;
