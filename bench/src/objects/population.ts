import type { Prng } from "@kvorum/base";
import { withRecording } from "../replay/recording.ts";
import { withSnapshot } from "../snapshot/snapshot-file.ts";
import { visitRecords } from "../snapshot/snapshot-profile.ts";

/** A key of the recording, with all the values that it has had. */
interface Original {
  readonly name: string;
  readonly values: Buffer[];
}

const PODS = "/registry/pods/";
/** An object's key ends with a dash and its number in so many digits. */
const DIGITS = 9;

/**
 * The objects of a cluster by their number: pass after pass, copies of the recording's keys. Key and
 * value follow from the number and from how often the object was put. So any response can be
 * checked, byte by byte, without a store of what was written.
 */
export class Population {
  /** The originals of all pods, by their place in a pass. */
  readonly pods: readonly number[];
  /** For each update in the recording, the place of its original. */
  readonly updated: readonly number[];
  readonly #originals: readonly Original[];

  /** Reads the recording of a control plane. */
  static async load(): Promise<Population> {
    const originals = new Map<string, Original>();
    await withRecording((path) =>
      withSnapshot(path, (bolt) =>
        visitRecords({ bolt, path }, (name, { value }, { isTombstone }) => {
          if (isTombstone || !name.startsWith("/registry/")) return;
          if (!originals.has(name)) originals.set(name, { name, values: [] });
          originals.get(name)!.values.push(Buffer.from(value));
        }),
      ),
    );
    return new Population([...originals.values()]);
  }

  constructor(originals: readonly Original[]) {
    this.#originals = originals;
    this.pods = originals.flatMap(({ name }, i) => (name.startsWith(PODS) ? [i] : []));
    this.updated = originals.flatMap(({ values }, i) => values.slice(1).map(() => i));
  }

  /** One of the first `count` objects that is a copy of one of `places`; -1 if none was drawn. */
  pick(places: readonly number[], count: number, prng: Prng): number {
    const place = places[prng.below(places.length)]!;
    const copies = Math.ceil((count - place) / this.#originals.length);
    return copies <= 0 ? -1 : place + this.#originals.length * prng.below(copies);
  }

  keyOf(number: number): Buffer {
    const { name } = this.#originals[number % this.#originals.length]!;
    return Buffer.from(`${name}-${String(number).padStart(DIGITS, "0")}`, "latin1");
  }

  /** The copies of an original begin at different points of its life. @param version from 1 */
  valueAt(number: number, version: number): Buffer {
    const { values } = this.#originals[number % this.#originals.length]!;
    return values[(Math.floor(number / this.#originals.length) + version) % values.length]!;
  }

  /** The size of an object's key and value. */
  bytesOf(number: number, version: number): number {
    const { name } = this.#originals[number % this.#originals.length]!;
    return name.length + 1 + DIGITS + this.valueAt(number, version).length;
  }

  /** The number that a key ends with; -1 if it has none. */
  numberOf(key: Buffer): number {
    const digits = key.toString("latin1", key.length - DIGITS);
    return /^\d+$/.test(digits) ? Number(digits) : -1;
  }
}
