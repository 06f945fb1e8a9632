// The request of a member without a store to a donor, and its response, as JSON.
//
//   member --POST /members/repair---------> donor     a question, or with a ticket an order
//   member <-POST /members/repair/store---- donor     for an order: a MsgSnap, then the records
//
// The store goes to the member's registered peer URL, so a request discloses no data to its sender.
import { hexId, type LogIndex, type MemberId, type Term } from "@kvorum/base";
import {
  decodeHistory,
  encodeHistory,
  type History,
  requireShort,
} from "../../../data-dir/history/history.ts";
import { parseHexId } from "../http/peer-headers.ts";
import { PeerError } from "../peer-error.ts";

export const REPAIR_PATH = "/members/repair";
export const REPAIR_STORE_PATH = "/members/repair/store";
/** The body of the 503 with which a member responds while it is being repaired itself. */
export const BEING_REPAIRED = "it is being repaired itself";
export const TICKET_HEADER = "X-Kvorum-Repair-Ticket";

export interface RepairRequest {
  readonly from: MemberId;
  /** Orders the store. The donor sends it back with the store. */
  readonly ticket?: string | undefined;
}

export type DonorResponse = DonorOffer | DonorRefusal;

interface Donor {
  readonly donor: MemberId;
  /** The history of its store. */
  readonly applied: History;
}

export interface DonorOffer extends Donor {
  readonly kind: "offer";
  /** The last entry that it has applied. The store that it sends may be at a later one. */
  readonly index: LogIndex;
  readonly term: Term;
  readonly sizeBytes: number;
  /** Its leader; 0 if it knows none. */
  readonly leader: MemberId;
}

export interface DonorRefusal extends Donor {
  readonly kind: "refusal";
  /** "corrupt": its own store is. "removed": the member that asks was. "other" may pass. */
  readonly why: "corrupt" | "removed" | "other";
  readonly reason: string;
}

/** Ids are written in hex, and a history in base64. */
export function encodeRepairJson(value: RepairRequest | DonorResponse): Buffer {
  const text = JSON.stringify(value, (name, each) => {
    if (name === "applied" && each) return Buffer.from(encodeHistory(each)).toString("base64");
    return typeof each === "bigint" ? hexId(each) : each;
  });
  return Buffer.from(text);
}

/** @throws PeerError "MALFORMED" */
export function decodeRepairRequest(bytes: Buffer): RepairRequest {
  const fields = new Fields(parse(bytes));
  const ticket = fields.has("ticket") ? fields.text("ticket", /^[0-9a-f]{1,64}$/) : undefined;
  return { from: fields.id("from"), ticket };
}

/** @throws PeerError "MALFORMED" */
export function decodeDonorResponse(bytes: Buffer): DonorResponse {
  const fields = new Fields(parse(bytes));
  const donor = fields.id("donor");
  const applied = fields.history("applied");
  if (fields.oneOf("kind", ["offer", "refusal"]) === "refusal") {
    const why = fields.oneOf("why", ["corrupt", "removed", "other"]);
    return { kind: "refusal", donor, applied, why, reason: fields.text("reason") };
  }
  return {
    kind: "offer",
    donor,
    applied,
    index: fields.count("index"),
    term: fields.count("term"),
    sizeBytes: fields.count("sizeBytes"),
    leader: fields.id("leader"),
  };
}

function parse(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString());
  } catch (cause) {
    throw new PeerError("MALFORMED", "a repair message that is no JSON", { cause });
  }
}

/** The fields of a JSON object, checked as they are read. */
class Fields {
  readonly #object: Readonly<Record<string, unknown>>;

  constructor(value: unknown) {
    this.#object = (value ?? {}) as Record<string, unknown>;
  }

  has(name: string): boolean {
    return this.#object[name] !== undefined;
  }

  text(name: string, pattern = /^/): string {
    const value = this.#object[name];
    return typeof value === "string" && pattern.test(value) ? value : invalid(name);
  }

  oneOf<const Value>(name: string, values: readonly Value[]): Value {
    return values.find((value) => value === this.#object[name]) ?? invalid(name);
  }

  count(name: string): number {
    const value = this.#object[name] as number;
    return Number.isSafeInteger(value) && value >= 0 ? value : invalid(name);
  }

  id(name: string): MemberId {
    return parseHexId(this.text(name)) ?? invalid(name);
  }

  history(name: string): History {
    try {
      return requireShort(decodeHistory(Buffer.from(this.text(name), "base64")));
    } catch (cause) {
      return invalid(name, { cause });
    }
  }
}

function invalid(name: string, options?: { readonly cause: unknown }): never {
  throw new PeerError("MALFORMED", `a repair message with an invalid "${name}"`, options);
}
