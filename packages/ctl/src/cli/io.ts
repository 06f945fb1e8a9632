import { decodeText } from "@kvorum/base";
import { badArguments } from "./ctl-error.ts";
import { LineReader } from "./line-reader.ts";

/** Where bytes go; a write may wait until the reader has caught up. */
export interface Sink {
  write(bytes: string | Uint8Array): void;
  readonly isTerminal: boolean;
  readonly columns: number;
  /** The descriptor, for a command to write to by itself, once all before has been written. */
  lend?(): Promise<number>;
}

/** A command's whole view of the process, so that tests can run it in-process. */
export interface Io {
  readonly stdout: Sink;
  readonly stderr: Sink;
  readonly stdin: AsyncIterable<Uint8Array>;
  /** True where somebody types `stdin`. */
  readonly isInputTerminal?: boolean;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The words that start this tool in another process; absent where it is no process. */
  readonly selfCommand?: readonly string[];
  /** Prints `prompt` and reads a line without showing it. @throws CtlError when the input ends */
  askSecret(prompt: string): Promise<string>;
  /** The next line of `stdin`, with its end; empty at the end. The rest stays for whoever reads next. */
  takeLine?(): Promise<Uint8Array>;
  /** No SIGINT or SIGTERM ends the process until `work` has settled. */
  outlast?<Result>(work: Promise<Result>): Promise<Result>;
  /**
   * Fires on SIGINT and SIGTERM, and in kvorumutl on the other signals that end a process. If nobody
   * reads this property, they do end it.
   */
  readonly interrupted: AbortSignal;
}

/** Reads all of standard input. */
export async function readAll(stdin: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of stdin) chunks.push(chunk);
  return Buffer.concat(chunks);
}

/**
 * Bytes of standard input as the text that a person wrote.
 * @throws CtlError "badArguments" unless they are UTF-8
 */
export function inputText(bytes: Uint8Array): string {
  const decoded = decodeText(bytes);
  if (decoded.kind === "text") return decoded.text;
  throw badArguments(`standard input ${decoded.message}`);
}

/** Yields the lines of a `LineReader`. */
export async function* readLines(
  stdin: AsyncIterable<Uint8Array>,
): AsyncGenerator<string, void, undefined> {
  const reader = new LineReader(stdin);
  for (let line = await reader.line(); line !== undefined; line = await reader.line()) yield line;
}
