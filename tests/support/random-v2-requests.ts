import type { Prng } from "@kvorum/base";
import type { V2Request } from "./v2-client.ts";

const NAMES = ["a", "b", "c", "_h", "%C3%A9", "x%20y"] as const;
const VALUES = ["", "1", "2", "%3C%26%3E", "two+words", "%e4%b8%ad"] as const;
const ODD = ["", "yes", "TRUE", "0", "-1", "1e3", "%zz", "99999999999999999999", "a;b"] as const;
const FLAGS = ["recursive", "sorted", "quorum", "dir", "prevExist", "noValueOnSuccess"] as const;
const FIELDS = [...FLAGS, "ttl", "refresh", "prevIndex", "prevValue", "wait", "value"] as const;

const METHODS = ["GET", "PUT", "PUT", "PUT", "POST", "DELETE", "DELETE"] as const;

/** Draws requests to /v2/keys, on so few names that many meet a key or a directory. */
export class RandomV2Requests {
  readonly #prng: Prng;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  /** @param index the last change's index */
  next(index: number): V2Request {
    const method = this.#prng.below(50) === 0 ? this.#one(["HEAD", "PATCH"]) : this.#one(METHODS);
    const fields = this.#fields(method, index);
    // A mistake in a field is rare, so that most requests get past the checks.
    const odd = `${this.#one(FIELDS)}=${this.#one(ODD)}`;
    // What expires at once goes at a moment of each server's own.
    if (this.#prng.below(20) === 0 && odd !== "ttl=0") fields.push(odd);
    const path = `/v2/keys${this.path()}`;
    const isForm = (method === "PUT" || method === "POST") && this.#prng.below(4) > 0;
    const query = fields.length === 0 ? "" : `?${fields.join("&")}`;
    return isForm ? { method, path, body: fields.join("&") } : { method, path: path + query };
  }

  /** Without a slash at the end, mostly; sometimes with one too many. */
  path(): string {
    if (this.#prng.below(25) === 0) return "";
    const names = Array.from({ length: 1 + this.#prng.below(3) }, () => `/${this.#one(NAMES)}`);
    const isPlain = this.#prng.below(25) > 0;
    return names.join("") + (isPlain ? "" : this.#one(["/", "//", "/../a", "/."]));
  }

  #fields(method: string, index: number): string[] {
    const some = (chance: number, field: string) => (this.#prng.below(chance) === 0 ? [field] : []);
    const flags = FLAGS.flatMap((name) => some(6, `${name}=${this.#one(["true", "false"])}`));
    if (method === "GET" || method === "HEAD") return flags;
    const near = Math.max(0, index - this.#prng.below(6));
    return [
      ...(method === "DELETE" ? some(2, "recursive=true") : []),
      ...flags,
      ...some(6, `prevIndex=${near}`),
      ...some(6, `prevValue=${this.#one(VALUES)}`),
      ...some(8, "ttl=1000"),
      ...some(20, "ttl="),
      ...some(12, "refresh=true&ttl=2000"),
      ...(this.#prng.below(3) > 0 ? [`value=${this.#one(VALUES)}`] : []),
    ];
  }

  #one<Item>(items: readonly Item[]): Item {
    return items[this.#prng.below(items.length)]!;
  }
}
