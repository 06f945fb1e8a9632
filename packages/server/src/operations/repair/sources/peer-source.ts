import { batchBytes } from "@kvorum/backends";
import { hex16, hexId, pause, rethrowInvariant } from "@kvorum/base";
import type { MemberOptions } from "../../../boot/member-options.ts";
import { decodeMembership } from "../../../data-dir/snap-files/membership-json.ts";
import { DiskReserve } from "../../../data-dir/snapshot/disk-reserve.ts";
import { StorageError } from "../../../data-dir/storage-error.ts";
import { BEING_REPAIRED, type DonorOffer } from "../../../replication/peer/codec/repair-codec.ts";
import type {
  Donation,
  DonationInbox,
} from "../../../replication/peer/http/handlers/repair-handlers.ts";
import { openerOfRecords, StoppableSource } from "../../../state-machine/store/received-stores.ts";
import { repairLimits } from "../limits.ts";
import type { MemberWal } from "../member-wal.ts";
import { placeStore } from "../placement.ts";
import { RepairError } from "../repair-error.ts";
import { buildNewStore } from "../replace-store.ts";
import {
  type Asker,
  askDonor,
  askDonors,
  type DonorVerdict,
  peersOf,
  refusalOf,
} from "./donors.ts";
import type { NewStore, RepairContext, RepairSource } from "./source.ts";

/** A request for a donor's store. It exists until the store begins to arrive. */
interface Order {
  readonly ticket: string;
  /** Resolves when the store is durable. */
  readonly receive: DonationInbox;
}

export interface PeerSourceOptions {
  /** The URLs in --initial-cluster, for peers whose URLs the WAL doesn't have. */
  readonly configuredUrls: readonly string[];
  /** As `Asker.needsProof`. */
  readonly needsProof: boolean;
}

interface Donor {
  readonly url: string;
  readonly offer: DonorOffer;
  readonly isProven: boolean;
}

const NO_LEADER =
  "No leader can be elected without this member. If you trust that peer, save a snapshot of it, " +
  "and give that to kvorumutl repair with --force";

/** Gets the store from another member. */
export class PeerSource implements RepairSource {
  readonly name = "its peers";
  readonly #member: MemberOptions;
  readonly #options: PeerSourceOptions;
  #order: Order | undefined;

  constructor(member: MemberOptions, options: PeerSourceOptions) {
    this.#member = member;
    this.#options = options;
  }

  /**
   * Receives the stores that arrive at the peer port, and accepts only the one that was requested.
   */
  readonly inbox: DonationInbox = async (donation) => {
    const order = this.#order;
    if (order?.ticket !== donation.ticket) throw new Error("this store was not ordered");
    this.#order = undefined;
    await order.receive(donation);
  };

  async fetch(context: RepairContext): Promise<NewStore> {
    const member = this.#member;
    const { configuredUrls, needsProof } = this.#options;
    const { wal, signal } = context;
    const peers = [...peersOf(wal).values()];
    const configured = configuredUrls.filter((url) => !member.advertisePeerUrls.includes(url));
    if (peers.length === 0) throw new RepairError("UNSUITABLE", "it has none");
    const urls = [...new Set([...peers.flat(), ...configured])];
    const asker = { member, wal, signal, needsProof };
    const verdicts = await askDonors(asker, urls, { isHurried: true });
    const refusals = new Map(verdicts.map(({ url, refusal }) => [url, refusal]));
    for (const donor of bestFirst(verdicts)) {
      try {
        return await this.#transfer(context, asker, donor);
      } catch (error) {
        rethrowInvariant(error);
        signal?.throwIfAborted();
        // The disk is full, so no other donor's store would fit either.
        if ((error as Partial<StorageError>).code === "NO_SPACE") throw error;
        refusals.set(donor.url, refusalOf(error));
      }
    }
    // Only the URLs that the WAL names are worth waiting for, unless it lacks some. An outdated
    // --initial-cluster must not keep the member waiting.
    const awaited = peers.some((each) => each.length === 0) ? urls : peers.flat();
    const responded = verdicts.filter(({ response }) => response !== undefined);
    const codes = [...awaited, ...responded.map(({ url }) => url)].map(
      (url) => refusals.get(url)?.code,
    );
    const reasons = [...refusals].map(([url, refusal]) => `${url}: ${refusal?.message}`);
    const text = reasons.join("; ") || "their URLs are unknown; give them in --initial-cluster";
    if (codes.includes("LEADERLESS") && !canElectWithout(wal, refusals)) {
      throw new RepairError("UNSUITABLE", `${text}. ${NO_LEADER}`);
    }
    const mayPass = codes.some((code) => code !== "UNSUITABLE");
    throw new RepairError(mayPass ? "UNAVAILABLE" : "UNSUITABLE", text);
  }

  /** Requests a donor's store and builds it. It never settles while a build is still running. */
  async #transfer(context: RepairContext, asker: Asker, donor: Donor): Promise<NewStore> {
    const { member, signal } = asker;
    const ticket = [0, 1].map(() => hex16(member.prng.below(2 ** 32))).join("");
    const arrived = new AbortController();
    let building: Promise<NewStore> | undefined;
    this.#order = {
      ticket,
      async receive(donation) {
        building = build(context, donor, donation);
        arrived.abort();
        await building;
      },
    };
    const { refusal } = await askDonor(asker, donor.url, ticket);
    if (refusal === undefined) {
      const waiting = AbortSignal.any([arrived.signal, ...(signal ? [signal] : [])]);
      await pause(member.clock, repairLimits.arrivalMs, waiting);
    }
    this.#order = undefined;
    if (building !== undefined) return await building;
    const silence = "its store has not arrived at this member's registered peer URL; see its log";
    throw refusal ?? new RepairError("UNAVAILABLE", silence);
  }
}

/**
 * Orders the donors. Those with a proven history come first. Among equals the leader comes first,
 * because it keeps the entries that follow its store for the receiver, and then the newest store.
 */
function bestFirst(verdicts: readonly DonorVerdict[]): Donor[] {
  const donors = verdicts.flatMap(({ url, response: offer, refusal, isProven = false }) =>
    offer?.kind === "offer" && refusal === undefined ? [{ url, offer, isProven }] : [],
  );
  const rank = ({ offer: { donor, leader, index } }: Donor) =>
    donor === leader ? Number.MAX_SAFE_INTEGER : index;
  return donors.sort((a, b) => Number(b.isProven) - Number(a.isProven) || rank(b) - rank(a));
}

/**
 * Whether the other voters form a quorum, not counting those that are being repaired themselves.
 */
function canElectWithout(
  wal: MemberWal,
  refusals: ReadonlyMap<string, RepairError | undefined>,
): boolean {
  const voters = [...wal.membersAt(wal.lastIndex)].filter(([, { isVoter }]) => isVoter);
  const isRepaired = (url: string) => refusals.get(url)?.message === BEING_REPAIRED;
  const able = voters.filter(
    ([id, { peerUrls }]) => id !== wal.memberId && !peerUrls.some(isRepaired),
  );
  return able.length > voters.length / 2;
}

async function build(
  context: RepairContext,
  { offer, isProven }: Donor,
  { snapshot, source }: Donation,
): Promise<NewStore> {
  const { fs, dataDir, wal, signal, onProgress } = context;
  const { index, term } = snapshot.metadata;
  const head = { index, term, ...decodeMembership(snapshot.data) };
  const placement = placeStore(wal, head);
  const reserve = new DiskReserve(fs, dataDir.memberDirectory);
  const stoppable = new StoppableSource(reserve.guardSource(source));
  let doneBytes = 0;
  const open = openerOfRecords(stoppable, context, (block) => {
    doneBytes += batchBytes(block);
    onProgress(doneBytes, offer.sizeBytes);
  });
  const stop = () => stoppable.stop(new StorageError("IO", "the start was given up"));
  signal?.throwIfAborted();
  signal?.addEventListener("abort", stop);
  const store = { head, placement, source: `member ${hexId(offer.donor)}`, isUnproven: !isProven };
  onProgress(0, offer.sizeBytes);
  return await buildNewStore(context, store, open).finally(() =>
    signal?.removeEventListener("abort", stop),
  );
}
