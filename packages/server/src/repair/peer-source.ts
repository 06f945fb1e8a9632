import { hex16, hexId, messageOf, pause, rethrowInvariant } from "@kvorum/base";
import type { MemberOptions } from "../member-options.js";
import type { DonorOffer } from "../peer/codec/repair-codec.js";
import type { Donation, DonationInbox } from "../peer/http/pages/repair-pages.js";
import { openerOfRecords, StoppableSource } from "../state/received-stores.js";
import { decodeMembership } from "../storage/snap-files/membership-json.js";
import { DiskReserve } from "../storage/snapshot/disk-reserve.js";
import { StorageError } from "../storage/storage-error.js";
import { askDonor, askDonors, checkHistory, type DonorVerdict, peersOf } from "./donors.js";
import { repairLimits } from "./limits.js";
import { placeStore } from "./placement.js";
import { RepairError } from "./repair-error.js";
import { buildNewStore } from "./replace-store.js";
import type { NewStore, RepairContext, RepairSource } from "./source.js";

/** The store that was ordered, until it begins to arrive. */
interface Order {
  readonly ticket: string;
  /** Resolves when the store is durable. */
  readonly receive: DonationInbox;
}

/** Gets the store from another member. */
export class PeerSource implements RepairSource {
  readonly name = "its peers";
  readonly #member: MemberOptions;
  readonly #configuredUrls: readonly string[];
  #order: Order | undefined;

  /** @param configuredUrls those in --initial-cluster, for peers whose URLs the WAL doesn't have */
  constructor(member: MemberOptions, configuredUrls: readonly string[]) {
    this.#member = member;
    this.#configuredUrls = configuredUrls;
  }

  /** For the peer port. */
  readonly inbox: DonationInbox = async (donation) => {
    const order = this.#order;
    if (order?.ticket !== donation.ticket) throw new Error("this store was not ordered");
    this.#order = undefined;
    await order.receive(donation);
  };

  async fetch(context: RepairContext): Promise<NewStore> {
    const member = this.#member;
    const { wal, signal } = context;
    const peers = [...peersOf(wal).values()];
    if (peers.length === 0) throw new RepairError("UNSUITABLE", "it has none");
    const configured = this.#configuredUrls.filter(
      (url) => !member.advertisePeerUrls.includes(url),
    );
    const urls = [...new Set([...peers.flat(), ...configured])];
    const verdicts = await askDonors({ member, wal, signal }, urls, { isHurried: true });
    const refusals = new Map(verdicts.map(({ url, refusal }) => [url, refusal]));
    for (const { url, offer } of bestFirst(verdicts)) {
      try {
        return await this.#transfer(context, url, offer);
      } catch (error) {
        rethrowInvariant(error);
        signal?.throwIfAborted();
        // No other donor's store would fit either.
        if ((error as Partial<StorageError>).code === "NO_SPACE") throw error;
        refusals.set(url, new RepairError("UNAVAILABLE", messageOf(error), { cause: error }));
      }
    }
    // An outdated --initial-cluster must not keep the member waiting.
    const awaited = peers.some((each) => each.length === 0) ? urls : peers.flat();
    const mayPass = awaited.some((url) => refusals.get(url)?.code !== "UNSUITABLE");
    const reasons = [...refusals].map(([url, refusal]) => `${url}: ${refusal?.message}`);
    const text = reasons.join("; ") || "their URLs are unknown; give them in --initial-cluster";
    throw new RepairError(mayPass ? "UNAVAILABLE" : "UNSUITABLE", text);
  }

  /** Ends only when nothing is being built any more. */
  async #transfer(context: RepairContext, url: string, offer: DonorOffer): Promise<NewStore> {
    const member = this.#member;
    const { wal, signal } = context;
    const ticket = [0, 1].map(() => hex16(member.prng.below(2 ** 32))).join("");
    const arrived = new AbortController();
    let building: Promise<NewStore> | undefined;
    this.#order = {
      ticket,
      async receive(donation) {
        building = build(context, offer, donation);
        arrived.abort();
        await building;
      },
    };
    const { refusal } = await askDonor({ member, wal, signal }, url, ticket);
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

/** The leader comes first, because it keeps the entries that follow its store for the receiver. */
function bestFirst(verdicts: readonly DonorVerdict[]): { url: string; offer: DonorOffer }[] {
  const offers = verdicts.flatMap(({ url, response: offer, refusal }) =>
    offer?.kind === "offer" && refusal === undefined ? [{ url, offer }] : [],
  );
  const rank = ({ donor, leader, index }: DonorOffer) =>
    donor === leader ? Number.MAX_SAFE_INTEGER : index;
  return offers.sort((left, right) => rank(right.offer) - rank(left.offer));
}

async function build(
  context: RepairContext,
  offer: DonorOffer,
  { snapshot, source }: Donation,
): Promise<NewStore> {
  const { fs, dataDir, wal, signal, onProgress } = context;
  const { index, term } = snapshot.metadata;
  const head = { index, term, ...decodeMembership(snapshot.data) };
  const placement = placeStore(wal, head);
  checkHistory(wal, offer, placement);
  const reserve = new DiskReserve(fs, dataDir.memberDirectory);
  const stoppable = new StoppableSource({
    read: (count) => reserve.admit(count).then(() => source.read(count)),
    end: () => source.end(),
  });
  let doneBytes = 0;
  const open = openerOfRecords(stoppable, context, ({ keys, values }) => {
    for (let i = 0; i < keys.length; i++) doneBytes += keys[i]!.length + values[i]!.length;
    onProgress(doneBytes, offer.sizeBytes);
  });
  const stop = () => stoppable.stop(new StorageError("IO", "the start was given up"));
  signal?.throwIfAborted();
  signal?.addEventListener("abort", stop);
  const store = { head, placement, source: `member ${hexId(offer.donor)}` };
  onProgress(0, offer.sizeBytes);
  return await buildNewStore(context, store, open).finally(() =>
    signal?.removeEventListener("abort", stop),
  );
}
