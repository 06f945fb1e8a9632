import type { Clock } from "@kvorum/base";
import { signal } from "@preact/signals";
import { arrayOfBytes, bytesFromBase64 } from "../api/bytes.ts";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import { type Gateway, LONG_TIMEOUT_MS } from "../api/gateway.ts";
import { browserClock } from "../browser/browser-clock.ts";
import type { RaisedAlarm } from "../host-api.ts";
import { bytesText, secondsText } from "../parts/number-text.ts";

/** A maintenance task on a member: running, done or refused. */
export interface MemberTask {
  readonly state: "running" | "done" | "failed";
  readonly text: string;
  readonly error?: CallError;
  /** Since 1970; undefined while it runs. */
  readonly endedAtMs?: number;
}

/** The one outcome that is about the present. A card shows it only while it is true. */
export const LEADS_NOW = "Leads the cluster now";

/** Runs maintenance tasks on members. Tasks and their outcomes survive a change of screen. */
export class MemberTasks {
  readonly byMember = signal<ReadonlyMap<string, MemberTask>>(new Map());
  readonly #clock: Clock;
  readonly #gateway: Gateway;

  constructor(clock: Clock, gateway: Gateway) {
    this.#clock = clock;
    this.#gateway = gateway;
  }

  /** @param sizeOf the member's size, asked before and after */
  defragment(member: string, sizeOf: () => Promise<number>): Promise<void> {
    return this.#run(member, "Defragmenting", async () => {
      const before = await sizeOf();
      await this.#gateway.call(
        "maintenance/defragment",
        {},
        { member, timeoutMs: LONG_TIMEOUT_MS },
      );
      return `Defragmented: ${bytesText(before)} became ${bytesText(await sizeOf())}`;
    });
  }

  makeLeader(member: string, leader: string): Promise<void> {
    return this.#run(member, "Taking over", async () => {
      const request = { targetID: member };
      await this.#gateway.call("maintenance/transfer-leadership", request, { member: leader });
      return LEADS_NOW;
    });
  }

  disarm({ memberId, alarm }: RaisedAlarm): Promise<void> {
    return this.#run(memberId, "Disarming the alarm", async () => {
      const request = { action: "DEACTIVATE", memberID: memberId, alarm };
      await this.#gateway.call("maintenance/alarm", request);
      return "Disarmed the alarm";
    });
  }

  snapshot(member: string, name: string): Promise<void> {
    return this.#run(member, "Snapshot", async (say) => {
      const options = { member, needsLeader: true, timeoutMs: LONG_TIMEOUT_MS };
      const chunks = this.#gateway.stream<SnapshotChunk>("maintenance/snapshot", {}, options);
      const pieces = await readSnapshot(chunks, (part) => say(`${Math.floor(100 * part)} %`));
      const bytes = pieces.reduce((sum, { length }) => sum + length, 0);
      saveFile(`${name}.db`, pieces);
      return `Snapshot of ${bytesText(bytes)} saved as ${name}.db`;
    });
  }

  async #run(
    member: string,
    title: string,
    work: (say: (progress: string) => void) => Promise<string>,
  ): Promise<void> {
    const startMs = this.#clock.nowMs();
    let progress = "";
    const show = () => {
      const time = secondsText((this.#clock.nowMs() - startMs) / 1_000);
      this.#set(member, { state: "running", text: `${title} … ${progress} ${time}` });
    };
    show();
    const timer = this.#clock.every(1_000, show);
    try {
      const text = await work((said) => {
        progress = said;
      });
      timer.clear();
      this.#set(member, { state: "done", text, endedAtMs: this.#clock.wallMs() });
    } catch (error) {
      timer.clear();
      const [text, endedAtMs] = [`${title} failed`, this.#clock.wallMs()];
      this.#set(member, { state: "failed", text, error: callErrorOf(error), endedAtMs });
    }
  }

  #set(member: string, task: MemberTask): void {
    this.byMember.value = new Map(this.byMember.value).set(member, task);
  }
}

/** A message of the stream that a member responds with. */
interface SnapshotChunk {
  readonly blob?: string;
  readonly remaining_bytes?: string;
}

/**
 * Reads a snapshot's chunks, to be saved as one file.
 * @param onPart receives the progress, from 0 to 1
 */
async function readSnapshot(
  chunks: AsyncIterable<SnapshotChunk>,
  onPart: (part: number) => void,
): Promise<Uint8Array<ArrayBuffer>[]> {
  const pieces: Uint8Array<ArrayBuffer>[] = [];
  let bytes = 0;
  for await (const { blob, remaining_bytes } of chunks) {
    const piece = arrayOfBytes(bytesFromBase64(blob));
    pieces.push(piece);
    bytes += piece.length;
    onPart(bytes / (bytes + Number(remaining_bytes ?? 0)));
  }
  return pieces;
}

/** How long the object URL is kept: the download that the click starts must read it first. */
const KEPT_MS = 60_000;

/** Offers the bytes as a file, as a link with `download` does. */
function saveFile(name: string, parts: readonly Uint8Array<ArrayBuffer>[]): void {
  const address = URL.createObjectURL(new Blob([...parts], { type: "application/octet-stream" }));
  const link = document.createElement("a");
  link.href = address;
  link.download = name;
  link.click();
  // A session's clock would stop at a sign-out, and the bytes would stay.
  browserClock.after(KEPT_MS, () => URL.revokeObjectURL(address));
}
