import { createPrng, type Prng } from "@kvorum/base";
import { configMapTemplate, customResourceTemplate, secretTemplate } from "./configuration.js";
import { eventTemplate, leaseTemplate, nodeTemplate } from "./node.js";
import { type ObjectState, ObjectWriter, type TextPools } from "./object-writer.js";
import { podTemplate } from "./pod.js";
import { Vocabulary } from "./vocabulary.js";

const KINDS = {
  pods: { share: 600, templates: 96, make: podTemplate },
  nodes: { share: 20, templates: 12, make: nodeTemplate },
  leases: { share: 20, templates: 1, make: leaseTemplate },
  events: { share: 200, templates: 48, make: eventTemplate },
  configMaps: {
    share: 60,
    templates: 48,
    make: (words: Vocabulary) => configMapTemplate(words, 2 ** words.between(9, 14)),
  },
  secrets: {
    share: 19,
    templates: 12,
    make: (words: Vocabulary) => secretTemplate(words, words.between(4, 60) * 1000),
  },
  customResources: { share: 80, templates: 32, make: customResourceTemplate },
  large: {
    share: 1,
    templates: 2,
    make: (words: Vocabulary) => configMapTemplate(words, words.between(700, 1000) * 1000),
  },
} as const;

/** The kinds of objects, with how many of a thousand are of each. */
export type Kind = keyof typeof KINDS;

const NAMES = Object.keys(KINDS) as Kind[];
/** The most templates that one kind has. */
const TEMPLATES_MAX = 100;

/** The kinds repeat in this many objects, in an order of their own. */
const CYCLE = 1000;
const POOL_BYTES = 2 ** 20;
const CODE_LETTERS = "bcdfghjklmnpqrstvwxz2456789";
const CODE_LENGTH = 5;
/** Objects that a code of five letters can tell apart. */
export const OBJECTS_MAX = CODE_LETTERS.length ** CODE_LENGTH;
/** Has no factor in common with `OBJECTS_MAX`, so that it scatters the numbers, and can be undone. */
const SCATTER = 5_000_011;
const GATHER = inverse(SCATTER, OBJECTS_MAX);

/**
 * The objects of a cluster by their number: kind, key and value follow from it, from the seed, and
 * from how often the object was put. So any reply can be checked, byte by byte, without a store of
 * what was written.
 */
export class Population {
  /** Made when they are first needed, since a large one takes a while. */
  readonly #writers = new Map<number, ObjectWriter>();
  readonly #pools: TextPools;
  readonly #kinds: Kind[] = [];
  readonly #places: Record<Kind, number[]>;
  readonly #state = { code: Buffer.alloc(CODE_LENGTH), seed: 0, version: 0 };
  readonly #seed: number;

  constructor(seed: number) {
    this.#seed = seed;
    const prng = createPrng(seed);
    this.#pools = { hex: pool(prng, HEX), base64: pool(prng, BASE64) };
    for (const kind of NAMES) {
      for (let i = 0; i < KINDS[kind].share; i++) {
        this.#kinds.splice(prng.below(this.#kinds.length + 1), 0, kind);
      }
    }
    this.#places = Object.fromEntries(
      NAMES.map((kind) => [kind, this.#kinds.flatMap((one, i) => (one === kind ? [i] : []))]),
    ) as Record<Kind, number[]>;
  }

  kindOf(number: number): Kind {
    return this.#kinds[number % CYCLE]!;
  }

  /** The number of one of the first `count` objects that is of a kind; -1 where there is none. */
  pick(kind: Kind, count: number, random: number): number {
    const places = this.#places[kind];
    const place = places[random % places.length]!;
    const cycles = Math.floor((count - place + CYCLE - 1) / CYCLE);
    return cycles <= 0 ? -1 : place + CYCLE * (Math.floor(random / places.length) % cycles);
  }

  /** What writes an object: its sizes are known before. */
  writerOf(number: number): ObjectWriter {
    const kind = this.kindOf(number);
    const { templates, make } = KINDS[kind];
    const id = NAMES.indexOf(kind) * TEMPLATES_MAX + (this.#seedOf(number) % templates);
    const known = this.#writers.get(id);
    if (known !== undefined) return known;
    const words = new Vocabulary(createPrng(this.#seed * 31 + id));
    const writer = new ObjectWriter(make(words), this.#pools);
    this.#writers.set(id, writer);
    return writer;
  }

  /** What `writerOf` writes an object from; valid until the next call. */
  stateOf(number: number, version: number): ObjectState {
    const state = this.#state;
    let rest = (number * SCATTER) % OBJECTS_MAX;
    for (let i = 0; i < CODE_LENGTH; i++) {
      state.code[i] = CODE_LETTERS.charCodeAt(rest % CODE_LETTERS.length);
      rest = Math.floor(rest / CODE_LETTERS.length);
    }
    state.seed = this.#seedOf(number);
    state.version = version;
    return state;
  }

  /** The number of the object whose key ends at `end`; -1 where no key of an object does. */
  numberAt(bytes: Buffer, end: number): number {
    if (end < CODE_LENGTH) return -1;
    let scattered = 0;
    for (let i = 1; i <= CODE_LENGTH; i++) {
      const digit = CODE_LETTERS.indexOf(String.fromCharCode(bytes[end - i]!));
      if (digit < 0) return -1;
      scattered = scattered * CODE_LETTERS.length + digit;
    }
    return Number((BigInt(scattered) * GATHER) % BigInt(OBJECTS_MAX));
  }

  #seedOf(number: number): number {
    let hash = Math.imul(number ^ this.#seed, 0x9e3779b1);
    hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b);
    return (hash ^ (hash >>> 13)) >>> 0;
  }
}

const HEX = "0123456789abcdef";
const BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** @param letters 16 or 64 */
function pool(prng: Prng, letters: string): Buffer {
  const codes = Buffer.from(letters);
  const bytes = Buffer.allocUnsafe(POOL_BYTES);
  for (let i = 0; i < bytes.length; i += 4) {
    const random = prng.below(2 ** 24);
    for (let j = 0; j < 4; j++) bytes[i + j] = codes[(random >>> (6 * j)) & (codes.length - 1)]!;
  }
  return bytes;
}

/**
 * The inverse of `factor` modulo `modulus`. The modulus is not prime, so Fermat's little theorem
 * does not apply.
 */
function inverse(factor: number, modulus: number): bigint {
  let [a, b] = [BigInt(factor), BigInt(modulus)];
  let [x, y] = [1n, 0n];
  while (b > 0n) {
    const quotient = a / b;
    [a, b] = [b, a % b];
    [x, y] = [y, x - quotient * y];
  }
  return ((x % BigInt(modulus)) + BigInt(modulus)) % BigInt(modulus);
}
