import type { File } from "@kvorum/base";
import type { TreeIndex } from "../../key-index/tree-index.ts";
import type { RecordSizes } from "../../record/record-sizes.ts";
import type { Tombstone } from "../../types.ts";
import {
  type CheckpointHeader,
  type CheckpointLocation,
  decodeHeader,
  INDEX_ENDING,
  TOMBSTONES_ENDING,
} from "./checkpoint-location.ts";
import { type DeltaFrame, deltaFrameOf } from "./delta-frame.ts";
import { EntryReader } from "./entry-codec.ts";
import { type Frame, readFrames } from "./frame-file.ts";
import { PayloadReader } from "./payload.ts";

export interface LoadedCheckpoint {
  readonly header: CheckpointHeader;
  readonly index: TreeIndex;
  /** Sample keys to look up in the engine, to verify that the checkpoint belongs to it. */
  readonly someKeys: readonly string[];
  /** The engine's revision when the file was finished; 0 if the file does not say. */
  readonly engineRevision: number;
  /** What compactions have deleted since, by revision. */
  readonly tombstones: readonly Tombstone[];
  /** Without the delta. */
  readonly sizeBytes: number;
  readonly delta: LoadedDelta;
  /** The end of the tombstone log; 0 if there is none yet. */
  readonly tombstonesEnd: number;
}

export interface LoadedDelta {
  /** Without a gap; the first may begin before the checkpoint's revision. */
  readonly frames: readonly DeltaFrame[];
  /** The last frame's end in the file and its last revision; the checkpoint's if there is none. */
  readonly position: number;
  readonly revision: number;
}

/**
 * Reads the checkpoint and its tombstone log.
 * @param scheduled the last compaction that the engine knows of, which the log must reach
 * @param sizes takes the sizes of all records up to the checkpoint's revision
 * @returns the checkpoint, or a text that says why it can't be used; undefined when there is none
 */
export async function loadCheckpoint(
  { fs, path }: CheckpointLocation,
  scheduled: number,
  sizes: RecordSizes,
): Promise<LoadedCheckpoint | string | undefined> {
  if ((await fs.stat(path + INDEX_ENDING)) === undefined) return undefined;
  const known = await readFile(path + INDEX_ENDING, (file) => readIndex(file, sizes));
  if (typeof known === "string") return known;
  const { header } = known;
  const hasNotes = (await fs.stat(path + TOMBSTONES_ENDING)) !== undefined;
  const none = { tombstones: [], end: 0, compactRevision: header.compactRevision };
  const notes = hasNotes
    ? await readFile(path + TOMBSTONES_ENDING, (file) => readTombstones(file, header, scheduled))
    : none;
  const { tombstones, end, compactRevision } = notes ?? none;
  if (compactRevision !== scheduled) {
    return `it knows of compactions up to ${compactRevision}, the store up to ${scheduled}`;
  }
  return { ...known, tombstones, tombstonesEnd: end };

  async function readFile<Read>(name: string, read: (file: File) => Promise<Read>): Promise<Read> {
    const file = await fs.open(name, "read");
    try {
      return await read(file);
    } finally {
      await file.close();
    }
  }
}

async function readIndex(
  file: File,
  sizes: RecordSizes,
): Promise<Omit<LoadedCheckpoint, "tombstones" | "tombstonesEnd"> | string> {
  let header: CheckpointHeader | undefined;
  const entries = new EntryReader();
  const frames = readFrames(file);
  for await (const { kind, payload, end } of frames) {
    if (kind === "header") header = decodeHeader(payload);
    if (header === undefined) return "it has another version";
    if (kind === "end") {
      const engineRevision = payload.length === 0 ? 0 : new PayloadReader(payload).number();
      const delta = await readDelta(frames, { position: end, revision: header.revision });
      return {
        header,
        index: entries.end(),
        someKeys: entries.sample.keys,
        engineRevision,
        sizeBytes: end,
        delta,
      };
    }
    if (kind === "sizes") readSizes(payload, sizes);
    if (kind === "keys") entries.read(payload);
  }
  return "it is corrupt";
}

/** Stops at a gap: after a frame torn by a crash, others may remain that no longer follow on. */
async function readDelta(
  rest: AsyncIterable<Frame>,
  { position, revision }: Omit<LoadedDelta, "frames">,
): Promise<LoadedDelta> {
  const frames: DeltaFrame[] = [];
  for await (const { kind, payload, end } of rest) {
    const frame = kind === "heads" ? deltaFrameOf(payload) : undefined;
    if (frame === undefined || frame.after > revision || frame.upTo < revision) break;
    frames.push(frame);
    [position, revision] = [end, frame.upTo];
  }
  return { frames, position, revision };
}

function readSizes(payload: Buffer, sizes: RecordSizes): void {
  const reader = new PayloadReader(payload);
  for (let main = 0; !reader.isAtEnd;) {
    main += reader.number();
    const sub = reader.number();
    sizes.put(main, sub, reader.number());
  }
}

interface Notes {
  readonly tombstones: readonly Tombstone[];
  readonly end: number;
  /** The revision of the last compaction whose notes are complete. */
  readonly compactRevision: number;
}

/**
 * Reads the tombstone log up to the last compaction that the engine knows of. After a crash the log
 * may have a later one. @returns undefined if the log belongs to an earlier checkpoint
 */
async function readTombstones(
  file: File,
  of: CheckpointHeader,
  scheduled: number,
): Promise<Notes | undefined> {
  let notes: Notes | undefined;
  const tombstones: Tombstone[] = [];
  let ofCompaction: Tombstone[] = [];
  for await (const { kind, payload, end } of readFrames(file)) {
    if (kind === "header") {
      const header = decodeHeader(payload);
      const isOwn =
        header?.revision === of.revision && header.compactRevision === of.compactRevision;
      if (!isOwn) return undefined;
      notes = { tombstones, end, compactRevision: of.compactRevision };
    }
    const reader = new PayloadReader(payload);
    if (kind === "tombstones") {
      while (!reader.isAtEnd) ofCompaction.push(new NotedTombstone(reader));
    }
    if (kind !== "end") continue;
    const compactRevision = reader.number();
    if (compactRevision > scheduled) break;
    for (const tombstone of ofCompaction) tombstones.push(tombstone);
    ofCompaction = [];
    notes = { tombstones, end, compactRevision };
  }
  return notes === undefined ? undefined : { ...notes, tombstones: inOrder(tombstones) };
}

/**
 * The key stays in the file's bytes, off the heap: the member that logged it never held all keys.
 */
class NotedTombstone implements Tombstone {
  readonly main: number;
  readonly sub: number;
  readonly #payload: Buffer;
  readonly #keyAt: number;

  constructor(reader: PayloadReader) {
    this.#payload = reader.bytes;
    this.#keyAt = reader.skipText();
    this.main = reader.number();
    this.sub = reader.number();
  }

  get key(): string {
    return new PayloadReader(this.#payload, this.#keyAt).text();
  }
}

/** By revision, each once: a compaction that was cut short notes its tombstones again. */
function inOrder(tombstones: Tombstone[]): Tombstone[] {
  tombstones.sort((left, right) => left.main - right.main || left.sub - right.sub);
  return tombstones.filter(({ main, sub }, i) => {
    const before = tombstones[i - 1];
    return before === undefined || before.main !== main || before.sub !== sub;
  });
}
