import { assert, goDuration, hexId, type MainRevision, type MemberId } from "@kvorum/base";
import type { Hashes } from "@kvorum/mvcc";
import type { Logger } from "../../shared/observe/logger.ts";
import type { AskPeerHashes, PeerHash } from "./peer-hashes.ts";

export interface InitialCheckOptions {
  readonly id: MemberId;
  /** The revision of this member's store, which nobody changes during the check. */
  readonly revision: MainRevision;
  readonly compactRevision: MainRevision;
  readonly hashKv: (revision: MainRevision) => Promise<Hashes>;
  readonly askPeers: AskPeerHashes;
  /** It is only logged; `askPeers` applies the timeout. */
  readonly timeoutMs: number;
  readonly logger: Logger;
}

/**
 * Before this member serves clients, compares its hash at its current revision with that of each
 * member that has the same compact revision. Members that don't respond are skipped.
 *
 * Hashing reads the whole store, so the local hash is computed only if another member has returned
 * one. That saves the work for a sole member, and for one whose peers time out.
 * Source: etcd's corruptionChecker.InitialCheck, which makes its own hash first.
 * @throws Error when another member has different data
 */
export async function checkInitially(options: InitialCheckOptions): Promise<void> {
  const { id, revision, compactRevision, hashKv, askPeers, timeoutMs, logger } = options;
  const member = { "local-member-id": hexId(id) };
  logger.info("starting initial corruption check", {
    ...member,
    timeout: goDuration(timeoutMs),
  });
  const peers = await askPeers(revision);
  const local = peers.some(({ response }) => response.kind === "hash")
    ? await hashKv(0)
    : undefined;
  const facts = {
    ...member,
    "local-member-revision": revision,
    "local-member-compact-revision": compactRevision,
    ...(local && { "local-member-hash": local.hash }),
  };
  let isDifferent = false;
  for (const peer of peers) {
    const problem = compare(local, peer);
    if (problem === undefined) continue;
    if (problem === DIFFERENT_HASH) isDifferent = true;
    logger.warn(problem, { ...facts, ...factsOf(peer) });
  }
  if (isDifferent) throw new Error(`${hexId(id)} found data inconsistency with peers`);
  logger.info("initial corruption checking passed; no corruption", member);
}

const DIFFERENT_HASH = "found different hash values from remote peer";

function compare(local: Hashes | undefined, { response }: PeerHash): string | undefined {
  switch (response.kind) {
    case "hash":
      assert(local !== undefined, "the own hash is made when another has come");
      if (response.hash === local.hash) return undefined;
      // Hashes of different compactions can't be compared.
      return response.compactRevision === local.compactRevision
        ? DIFFERENT_HASH
        : "found different compact revision values from remote peer";
    case "future-revision":
      return "cannot fetch hash from slow remote peer";
    case "compacted":
      return "cannot fetch hash from remote peer; local member is behind";
    case "cluster-mismatch":
      return "cluster ID mismatch";
    case "failed":
      return undefined;
  }
}

function factsOf({ id, peerUrls, response }: PeerHash): Readonly<Record<string, unknown>> {
  const peer = { "remote-peer-id": hexId(id), "remote-peer-endpoints": peerUrls };
  if (response.kind !== "hash") return peer;
  return {
    ...peer,
    "remote-peer-revision": response.currentRevision,
    "remote-peer-compact-revision": response.compactRevision,
    "remote-peer-hash": response.hash,
  };
}
