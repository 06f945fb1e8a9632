import { inUtf8 } from "./in-utf8.js";
import { limits } from "./limits.js";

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
   * What has come of the next line that is not blank, terminated or not; undefined if there is none.
   * It takes no line.
   */
  async peekText(): Promise<string | undefined> {
    for (;;) {
      const text = /[^\t-\r ][^\r\n]*/.exec(this.#rest.toString("latin1"))?.[0];
      if (text !== undefined || this.#rest.length >= limits.blankBytesMax) return text;
      if (!(await this.#readMore())) return undefined;
    }
  }

  /** False at the end. */
  async #readMore(): Promise<boolean> {
    const step = await this.#chunks.next();
    if (step.done === true) return false;
    this.#rest = Buffer.concat([this.#rest, step.value]);
    return true;
  }
}
