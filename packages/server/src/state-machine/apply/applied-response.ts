import type { etcdserverpb, RawResponse } from "@kvorum/api";
import type { LeaseId, MainRevision } from "@kvorum/base";
import type { AuthApplied } from "../auth/auth-applier.ts";

/** The result of applying an entry, for the proposer that waits for it on this member. */
export type AppliedResponse =
  | RawResponse
  | { readonly kind: "compaction"; readonly revision: MainRevision; readonly done: Promise<void> }
  | { readonly kind: "leaseGrant"; readonly id: LeaseId; readonly ttl: number }
  | {
      readonly kind: "leaseRevoke";
      readonly revision: MainRevision;
      /** How many keys the lease had, and the first of them, one character per byte. */
      readonly deleted: number;
      readonly firstKeys: readonly string[];
    }
  | { readonly kind: "leaseCheckpoint" }
  | {
      readonly kind: "alarm";
      readonly alarms: readonly etcdserverpb.AlarmMember[];
      /** Only for a deactivation. */
      readonly wasAutomatic?: boolean;
    }
  | AuthApplied
  | { readonly kind: "none" };
