import type { joinpb } from "@kvorum/api";
import type { MemberId } from "@kvorum/base";

/** What a peer URL has said, or why it has said nothing. */
export interface Sighting {
  readonly url: string;
  readonly state: NonNullable<joinpb.Presence["state"]> | { $case: "failed"; value: string };
}

export type Founding =
  | { readonly kind: "wait"; readonly reason: string }
  /** `founderUrls` has one advertised URL of each listed member. */
  | { readonly kind: "found"; readonly founderUrls: string[] };

/**
 * Decides whether this member founds a cluster. One that founded it while any member still has
 * data would serve an empty store beside the real one.
 * @param listed one for each URL of --join, in their order, none of which is a running member's
 * @param options.quietMs for how long no cluster must have called any listed member. The callers
 *   may be members that are not listed.
 */
export function mayFound(
  listed: readonly Sighting[],
  { id, quietMs }: { readonly id: MemberId; readonly quietMs: number },
): Founding {
  const failures = listed.flatMap(({ state }) => (state.$case === "failed" ? state.value : []));
  if (failures.length > 0) {
    const rule = "a cluster is founded only when every member of --join says that it has no data";
    return { kind: "wait", reason: `${rule}, so start them all: ${failures.join("; ")}` };
  }
  const empty = listed.flatMap(({ url, state }) =>
    state.$case === "empty" ? { url, ...state.value } : [],
  );
  const list = listed.map(({ url }) => url).join();
  const odd = empty.find(({ listedUrls }) => listedUrls.join() !== list);
  if (odd !== undefined) {
    const difference = `${odd.url} has --join ${odd.listedUrls.join()}, and this member ${list}`;
    return { kind: "wait", reason: `${difference}: give all members the same list` };
  }
  if (empty.some((member) => member.quietMs < quietMs)) {
    const reason = `no cluster may have called a member of --join for ${quietMs} ms`;
    return { kind: "wait", reason: `before one is founded, ${reason}` };
  }
  if (empty[0]!.request?.id !== id) {
    return { kind: "wait", reason: `${empty[0]!.url} is to found the cluster` };
  }
  // A member may be listed with several of its URLs.
  const founderUrls = new Set(empty.flatMap(({ request }) => request?.peerUrls[0] ?? []));
  return { kind: "found", founderUrls: [...founderUrls] };
}
