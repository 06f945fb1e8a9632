import type { LeaseId } from "@kvorum/base";
import type { KeysByLease } from "./keys-by-lease.ts";

/** What the store asks of the lessor at a restore, and while it applies writes. */
export interface LeaseAttachments {
  has(lease: LeaseId): boolean;
  /** Replaces all attachments, during a restore. */
  attachAll(keys: KeysByLease): void;
  /** `key` is attached to `lease` from now on; it was attached to `previous` (0n: to none). */
  attach(options: {
    readonly key: string;
    readonly lease: LeaseId;
    readonly previous: LeaseId;
  }): void;
  detach(options: { readonly key: string; readonly lease: LeaseId }): void;
}
