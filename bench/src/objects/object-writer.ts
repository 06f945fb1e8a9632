import { findSlots, SLOT_WIDTHS, type Slot, type SlotLetter } from "./slots.js";

/** An encoded object in which slots hold the place of what differs, and what its keys begin with. */
export interface ObjectTemplate {
  readonly key: string;
  readonly value: Buffer;
}

/** Random text that the slots are filled from: hexadecimal, and base64. */
export interface TextPools {
  readonly hex: Buffer;
  readonly base64: Buffer;
}

/** Which object is written, and in which state. */
export interface ObjectState {
  /** Five letters that say its number. */
  readonly code: Buffer;
  /** Random, but always the same for one object. */
  readonly seed: number;
  /** Counts its puts from 1, as the server does. */
  readonly version: number;
}

/** 1 December 2026. */
const FIRST_SECOND = 1_796_083_200;
/** The creations lie within so many seconds of it. */
const CREATION_SECONDS = 1_000_000;
/** Seconds between two changes of an object's status. */
const UPDATE_SECONDS = 10;

/**
 * Writes objects by copying the template and filling its slots, so that a generator costs a
 * small part of what the server does: a pod takes about a microsecond.
 */
export class ObjectWriter {
  readonly keyHead: Buffer;
  readonly valueBytes: number;
  readonly #value: Buffer;
  readonly #slots: readonly Slot[];
  readonly #pools: TextPools;

  constructor({ key, value }: ObjectTemplate, pools: TextPools) {
    this.keyHead = Buffer.from(key);
    this.valueBytes = value.length;
    this.#value = value;
    this.#slots = findSlots(value);
    this.#pools = pools;
  }

  get keyBytes(): number {
    return this.keyHead.length + SLOT_WIDTHS.n;
  }

  writeKey(into: Buffer, at: number, code: Buffer): number {
    this.keyHead.copy(into, at);
    code.copy(into, at + this.keyHead.length);
    return at + this.keyBytes;
  }

  /** Writes the value of an object in a state: always the same bytes for the same state. */
  writeValue(into: Buffer, at: number, state: ObjectState): number {
    this.#value.copy(into, at);
    let turn = 0;
    for (const { letter, at: place } of this.#slots) {
      this.#fill(into, at + place, { letter, state, turn: turn++ });
    }
    return at + this.valueBytes;
  }

  #fill(
    into: Buffer,
    at: number,
    { letter, state, turn }: { letter: SlotLetter; state: ObjectState; turn: number },
  ): void {
    const { code, seed, version } = state;
    const { hex, base64 } = this.#pools;
    const created = FIRST_SECOND + (seed % CREATION_SECONDS);
    if (letter === "n") copyText(code, 0, into, at, 5);
    else if (letter === "u") writeUid(hex, seed, into, at);
    else if (letter === "h") copyText(hex, placeIn(hex, seed, turn), into, at, 64);
    else if (letter === "i") writeAddress(into, at, seed);
    else if (letter === "m") copyText(base64, placeIn(base64, seed >>> 12, 0), into, at, 5);
    else if (letter === "t") writeSeconds(into, at, created);
    else if (letter === "s") writeSeconds(into, at, created + version * UPDATE_SECONDS);
    else if (letter === "d") writeDate(into, at, created + version * UPDATE_SECONDS);
    else if (letter === "f") writeDigits(into, at, (seed + version * 7919) % 1_000_000, 6);
    else base64.copy(into, at, placeIn(base64, seed, turn), placeIn(base64, seed, turn) + 1000);
  }
}

/** Where the text of a slot begins; another place for each slot of an object. */
function placeIn(pool: Buffer, seed: number, turn: number): number {
  return (
    (Math.imul(seed ^ Math.imul(turn + 1, 0x9e3779b1), 0x85ebca6b) >>> 0) & (pool.length / 2 - 1)
  );
}

/** Faster than `Buffer.copy` for so few bytes. */
function copyText(from: Buffer, start: number, into: Buffer, at: number, length: number): void {
  for (let i = 0; i < length; i++) into[at + i] = from[start + i]!;
}

const DASH = 0x2d;

function writeUid(hex: Buffer, seed: number, into: Buffer, at: number): void {
  copyText(hex, placeIn(hex, seed, -1), into, at, 36);
  for (const place of [8, 13, 18, 23]) into[at + place] = DASH;
}

/** "10.132.145.167": three digits in each part, for one width. */
function writeAddress(into: Buffer, at: number, seed: number): void {
  into.write("10.", at, "latin1");
  for (let part = 0; part < 3; part++) {
    writeDigits(into, at + 3 + part * 4, 100 + ((seed >>> (part * 8)) % 150), 3);
    if (part < 2) into[at + 6 + part * 4] = 0x2e;
  }
}

function writeDigits(into: Buffer, at: number, value: number, width: number): void {
  let rest = value;
  for (let i = width - 1; i >= 0; i--) {
    into[at + i] = 0x30 + (rest % 10);
    rest = Math.floor(rest / 10);
  }
}

/** A varint, which takes five bytes from 2^28 up to 2^35. */
function writeSeconds(into: Buffer, at: number, seconds: number): void {
  let rest = seconds;
  for (let i = 0; i < 4; i++) {
    into[at + i] = (rest & 0x7f) | 0x80;
    rest = Math.floor(rest / 128);
  }
  into[at + 4] = rest;
}

/** "2026-12-18T08:53:48Z"; beyond the month the days begin again. */
function writeDate(into: Buffer, at: number, seconds: number): void {
  into.write("2026-12-00T00:00:00Z", at, "latin1");
  writeDigits(into, at + 8, 1 + (Math.floor(seconds / 86_400) % 31), 2);
  writeDigits(into, at + 11, Math.floor(seconds / 3600) % 24, 2);
  writeDigits(into, at + 14, Math.floor(seconds / 60) % 60, 2);
  writeDigits(into, at + 17, seconds % 60, 2);
}
