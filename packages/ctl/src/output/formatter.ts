import type { Sink } from "../cli/io.ts";
import type { ResultKind, Results } from "./results.ts";

/** One output format. A result that it has no method for is "not supported as output format". */
export type Formatter = {
  readonly [Kind in ResultKind]?: (result: Results[Kind], printer: Printer) => void;
};

/** How a formatter prints. */
export interface Printer {
  readonly out: Sink;
  readonly err: Pick<Sink, "write">;
  /** --hex */
  readonly isHex: boolean;
  /** `get --print-value-only` */
  readonly valueOnly: boolean;
  line(text: string): void;
}
