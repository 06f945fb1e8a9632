import type { ReadonlySignal } from "@preact/signals";
import type { CallError } from "../api/call-error.ts";
import type { KeyValue } from "../api/store.ts";

/** A key's versions and deletions, newest first, read in steps. */
export interface Versions {
  readonly lines: ReadonlySignal<readonly VersionLine[]>;
  /** Undefined: there may be older lines. */
  readonly end: ReadonlySignal<VersionsEnd | undefined>;
  readonly isReading: ReadonlySignal<boolean>;
  readonly error: ReadonlySignal<CallError | undefined>;
  /** Whether `more` would search the cluster's changes, which pauses etcd's writes. */
  readonly needsSearch: boolean;
  start(): Promise<void>;
  more(): Promise<void>;
  stop(): void;
}

/** What happened to a key at a revision. */
export type VersionLine = {
  readonly revision: number;
  /** Since 1970; undefined: unknown. */
  readonly timeMs?: number | undefined;
} & ({ readonly kind: "version"; readonly version: KeyValue } | { readonly kind: "deleted" });

/** Why there is nothing older. */
export type VersionsEnd =
  | { readonly kind: "created" }
  /** The compaction's revision is undefined where no response has named it. */
  | { readonly kind: "compacted"; readonly revision: number | undefined };

/** Lines read per step. They come with their values. */
export const STEP_LINES = 10;
