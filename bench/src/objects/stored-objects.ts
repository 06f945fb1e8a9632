import type { Prng } from "@kvorum/base";
import type { Population } from "./population.ts";

/** Objects that there is room for at first. */
const FIRST_CAPACITY = 2 ** 16;
/** Tries to find an object that no other call is changing. */
const ATTEMPTS = 100;

/** The objects of one server, each with the revision and version that its responses have told. */
export class StoredObjects {
  readonly population: Population;
  /** How many objects have been or are being created; every object's number is below this. */
  created = 0;
  /** Bytes of the keys and values of all these. */
  createdBytes = 0;
  /** Bytes of the keys and values of all puts that succeeded. */
  putBytes = 0;
  /** Objects that are there. */
  live = 0;
  /** Bytes of their keys and values. */
  liveBytes = 0;
  /**
   * Objects that a call is creating, changing or deleting, or that a failed call was working on.
   */
  inHand = 0;
  /** The newest revision that a write was given. */
  revision = 0;
  /** Each object's last revision; 0 if it does not exist, or while a call is writing it. */
  #revisions = new Float64Array(FIRST_CAPACITY);
  /** Puts since the creation. */
  #versions = new Uint32Array(FIRST_CAPACITY);

  constructor(population: Population) {
    this.population = population;
  }

  /** The number of the next object, which its caller creates. */
  next(): number {
    if (this.created === this.#revisions.length) this.#grow();
    this.createdBytes += this.population.bytesOf(this.created, 1);
    this.inHand++;
    return this.created++;
  }

  /** A copy of one of `places` that is there, and that no call is changing; -1 if none is found. */
  pick(prng: Prng, places: readonly number[]): number {
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const number = this.population.pick(places, this.created, prng);
      if (number >= 0 && this.#revisions[number]! > 0) return number;
    }
    return -1;
  }

  /** The same of whatever kind, also where most objects are gone; -1 where there is none. */
  pickAny(prng: Prng): number {
    const first = prng.below(this.created);
    for (let i = 0; i < this.created; i++) {
      const number = (first + i) % this.created;
      if (this.#revisions[number]! > 0) return number;
    }
    return -1;
  }

  /**
   * Takes an object in hand, so that no other call changes it; returns its revision. If the call
   * fails nobody knows the object's state, and it stays in hand.
   */
  take(number: number): number {
    const revision = this.#revisions[number]!;
    this.#revisions[number] = 0;
    this.inHand++;
    return revision;
  }

  versionOf(number: number): number {
    return this.#versions[number]!;
  }

  /** Notes a put that has succeeded. */
  wasPut(number: number, revision: number): void {
    this.inHand--;
    this.#revisions[number] = revision;
    const version = ++this.#versions[number]!;
    const bytes = this.population.bytesOf(number, version);
    this.putBytes += bytes;
    this.liveBytes += bytes;
    if (version === 1) this.live++;
    else this.liveBytes -= this.population.bytesOf(number, version - 1);
    this.revision = Math.max(this.revision, revision);
  }

  wasDeleted(number: number, revision: number): void {
    this.inHand--;
    this.live--;
    this.liveBytes -= this.population.bytesOf(number, this.versionOf(number));
    this.revision = Math.max(this.revision, revision);
  }

  #grow(): void {
    const revisions = new Float64Array(this.#revisions.length * 2);
    revisions.set(this.#revisions);
    this.#revisions = revisions;
    const versions = new Uint32Array(revisions.length);
    versions.set(this.#versions);
    this.#versions = versions;
  }
}
