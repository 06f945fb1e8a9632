import { inUtf8 } from "./in-utf8.js";

/**
 * Reads lines of standard input, one call at a time. Each character stands for one byte (Latin-1),
 * so bytes that are not UTF-8 stay as they are, except for a byte order mark and the UTF-16 that it
 * announces.
 */
export class LineReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #rest = Buffer.alloc(0);

  constructor(stdin: AsyncIterable<Uint8Array>) {
    this.#chunks = inUtf8(stdin);
  }

  /**
   * The next line without its ending; undefined at the end. An unterminated last line is dropped
   * (Go's ReadString reports it as an error).
   */
  async line(): Promise<string | undefined> {
    while (!this.#rest.includes(0x0a)) if (!(await this.#readMore())) return undefined;
    const end = this.#rest.indexOf(0x0a);
    const line = this.#rest.toString("latin1", 0, end);
    this.#rest = this.#rest.subarray(end + 1);
    return line;
  }

  /**
   * Skips blank lines, and returns what has come of the next one, terminated or not; undefined at
   * the end. Ctrl-Z, the end-of-file mark of DOS, counts as blank.
   */
  async nextText(): Promise<string | undefined> {
    do {
      const rest = this.#rest.toString("latin1").replaceAll("\x1a", "");
      const text = /[^\t-\r ][^\r\n]*/.exec(rest)?.[0];
      if (text !== undefined) return text;
      this.#rest = Buffer.alloc(0);
    } while (await this.#readMore());
    return undefined;
  }

  /** False at the end. */
  async #readMore(): Promise<boolean> {
    const step = await this.#chunks.next();
    if (step.done === true) return false;
    this.#rest = Buffer.concat([this.#rest, step.value]);
    return true;
  }
}
