import type { LogIndex, MainRevision } from "@kvorum/base";
import type { Manifest } from "../format/headers.js";

/** What an entry may do, unless it is refused: make a revision, change users or roles, and so on. */
export type EntryEffect = "revision" | "users" | "authEnable" | "other";

/** The port to an offline store, into which an archive is replayed. No lease expires in it. */
export interface Replica {
  readonly revision: MainRevision;
  readonly authRevision: number;
  /**
   * Applies an entry as a member does; a request that members refused is refused again.
   * @returns a promise for backpressure: the next entry waits for it
   */
  apply(entry: Uint8Array, index: LogIndex): Promise<void> | undefined;
  /**
   * Judges an entry without applying it. "users" is whatever moves the auth revision, as disabling
   * authentication does. Enabling doesn't, and counts only while authentication is off.
   */
  effectOf(entry: Uint8Array): EntryEffect;
  /** A hash of each part of the replicated state, by a name for messages, such as "keys". */
  digest(): Promise<Readonly<Record<string, string>>>;
  /** Discards the store. */
  close(): Promise<void>;
}

/** Loads a base. Errors of `content` are passed on unchanged, and nothing is left behind then. */
export type OpenReplica<Opened extends Replica = Replica> = (
  manifest: Manifest,
  content: AsyncIterable<Buffer>,
) => Promise<Opened>;
