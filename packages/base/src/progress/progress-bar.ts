import { Writable } from "node:stream";
// A CommonJS module, of whose exports Node finds only some by name.
import cliProgress, { Presets, SingleBar } from "cli-progress";
import { humanBytes } from "../text/human-bytes.ts";
import { type OnProgress, timeLeftText } from "../text/progress-lines.ts";

/** An output that may be a terminal. */
export interface Terminal {
  write(bytes: string | Uint8Array): void;
  readonly isTerminal: boolean;
  readonly columns: number;
}

export interface BarOptions {
  /** How a count is written; bytes by default. */
  readonly amount?: (count: number) => string;
  /** Gets the progress if the output is no terminal. */
  readonly lines?: OnProgress;
}

/** A progress bar. It draws nothing unless the output is a terminal. */
export class ProgressBar {
  readonly #bar: SingleBar | undefined;
  readonly #what: string;
  readonly #amount: (count: number) => string;
  readonly #lines: OnProgress | undefined;
  #isStarted = false;

  constructor(output: Terminal, what: string, { amount = humanBytes, lines }: BarOptions = {}) {
    this.#what = what;
    this.#amount = amount;
    this.#lines = output.isTerminal ? undefined : lines;
    if (!output.isTerminal) return;
    this.#bar = new SingleBar(
      {
        stream: streamOf(output),
        format: (options, params, texts: Texts) =>
          cliProgress.Format.Formatter({ ...options, format: formatOf(texts) }, params, {}),
        barsize: BAR_COLUMNS,
        clearOnComplete: true,
      },
      Presets.shades_classic,
    );
  }

  /** @param step for work in several steps: the current one, and the time left for all of them */
  update(done: number, all: number, step?: Step): void {
    this.#lines?.(done, all);
    if (this.#bar === undefined) return;
    const texts: Texts = {
      what: step === undefined ? this.#what : `${this.#what}: ${step.name}`,
      amounts: `${this.#amount(done)} of ${this.#amount(all)}`,
      left: step && timeLeftText(step.leftMs),
    };
    if (this.#isStarted) {
      this.#bar.setTotal(all);
      this.#bar.update(done, texts);
      return;
    }
    this.#isStarted = true;
    this.#bar.start(all, done, texts);
  }

  /** Takes the bar off the terminal. */
  stop(): void {
    if (this.#isStarted) this.#bar?.stop();
  }

  [Symbol.dispose](): void {
    this.stop();
  }
}

/** With the texts, a bar fits into 80 columns. */
const BAR_COLUMNS = 20;

interface Step {
  readonly name: string;
  /** Undefined while unknown. */
  readonly leftMs: number | undefined;
}

interface Texts {
  readonly what: string;
  readonly amounts: string;
  /** Undefined: the library estimates it. */
  readonly left: string | undefined;
}

function formatOf({ what, amounts, left = "{eta_formatted}" }: Texts): string {
  return `${what} {bar} {percentage}% | ${amounts} | ${left} left`;
}

function streamOf(output: Terminal): NodeJS.WritableStream {
  const stream = new Writable({
    write: (chunk: Uint8Array, _encoding, done) => {
      output.write(chunk);
      done();
    },
  });
  return Object.assign(stream, { isTTY: true, columns: output.columns, rows: 24 });
}
