import { CtlError } from "../cli/ctl-error.ts";
import type { Sink } from "../cli/io.ts";
import { fields } from "./fields.ts";
import type { Formatter } from "./formatter.ts";
import { GatheredSink } from "./gathered-sink.ts";
import { json } from "./json.ts";
import { protobuf } from "./protobuf.ts";
import type { ResultKind, Results } from "./results.ts";
import { simple } from "./simple.ts";
import { table } from "./table.ts";

const FORMATTERS: Readonly<Record<string, Formatter>> = { simple, json, fields, table, protobuf };

export interface DisplayOptions {
  readonly stdout: Sink;
  readonly stderr: Sink;
  /** --write-out */
  readonly format: string;
  readonly isHex: boolean;
}

/** Shows results in the format that was asked for. */
export class Display {
  readonly format: string;
  readonly #formatter: Formatter;
  readonly #options: DisplayOptions;
  readonly #out: GatheredSink;

  /** @throws CtlError "badFeature" for a format that does not exist */
  constructor(options: DisplayOptions) {
    const formatter = Object.hasOwn(FORMATTERS, options.format)
      ? FORMATTERS[options.format]
      : undefined;
    if (formatter === undefined) throw new CtlError("badFeature", "unsupported output format");
    this.format = options.format;
    this.#formatter = formatter;
    this.#options = options;
    this.#out = new GatheredSink(options.stdout);
  }

  /** @throws CtlError "badFeature" when the format has no form for this kind */
  show<Kind extends ResultKind>(
    kind: Kind,
    result: Results[Kind],
    options: { readonly valueOnly?: boolean } = {},
  ): void {
    const format: Formatter[Kind] = this.#formatter[kind];
    if (format === undefined) {
      throw new CtlError("badFeature", `${this.format} not supported as output format`);
    }
    const { stderr, isHex } = this.#options;
    const out = this.#out;
    try {
      format(result, {
        out,
        err: {
          write(bytes) {
            out.flush();
            stderr.write(bytes);
          },
        },
        isHex,
        valueOnly: options.valueOnly ?? false,
        line: (text) => out.write(`${text}\n`),
      });
    } finally {
      out.flush();
    }
  }
}
