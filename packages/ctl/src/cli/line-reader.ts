import { badArguments } from "./ctl-error.ts";

/** A line begins with a byte order mark of UTF-16, or with a character that has a zero byte. */
const UTF16 = /^(\xff\xfe|\xfe\xff|.?\0)/s;

/**
 * Reads lines of standard input, one call at a time. Each character stands for one byte (Latin-1),
 * so bytes that are not UTF-8 stay as they are. A byte order mark at the start is dropped.
 */
export class LineReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #rest = Buffer.alloc(0);
  #isAtStart = true;

  constructor(stdin: AsyncIterable<Uint8Array>) {
    this.#chunks = stdin[Symbol.asyncIterator]();
  }

  /**
   * The next line without its ending; undefined at the end. An unterminated last line is dropped
   * (Go's ReadString reports it as an error).
   * @throws CtlError "badArguments" for UTF-16
   */
  async line(): Promise<string | undefined> {
    while (!this.#rest.includes(0x0a)) if (!(await this.#readMore())) return undefined;
    const end = this.#rest.indexOf(0x0a);
    const line = this.#rest.toString("latin1", 0, end);
    this.#rest = this.#rest.subarray(end + 1);
    if (UTF16.test(line)) throw badArguments("standard input is not UTF-8 text: save it as UTF-8");
    const text = this.#isAtStart ? line.replace(/^\xef\xbb\xbf/, "") : line;
    this.#isAtStart = false;
    return text;
  }

  /**
   * Skips blank lines, and returns what has come of the next one, terminated or not; undefined at
   * the end.
   */
  async nextText(): Promise<string | undefined> {
    do {
      const rest = this.#rest.toString("latin1");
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
