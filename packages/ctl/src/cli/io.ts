import { decodeText } from "@kvorum/base";
import { badArguments } from "./ctl-error.js";
import { inUtf8 } from "./in-utf8.js";

/** Where bytes go; a write may wait until the reader has caught up. */
export interface Sink {
  write(bytes: string | Uint8Array): void;
  readonly isTerminal: boolean;
  readonly columns: number;
  /** The descriptor, for a command to write to by itself, once all before has been written. */
  lend?(): Promise<number>;
}

/** All that a command sees of the process, so that tests can run it inside their own. */
export interface Io {
  readonly stdout: Sink;
  readonly stderr: Sink;
  readonly stdin: AsyncIterable<Uint8Array>;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Prints `prompt` and reads a line without showing it. @throws CtlError when the input ends */
  askSecret(prompt: string): Promise<string>;
  /** The next line of `stdin`, with its end; empty at the end. The rest stays for whoever reads next. */
  takeLine?(): Promise<Uint8Array>;
  /** No SIGINT or SIGTERM ends the process until `work` has settled. */
  outlast?<Result>(work: Promise<Result>): Promise<Result>;
  /** Fires on SIGINT and SIGTERM. If nobody reads this property, those signals end the process. */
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
 * @throws CtlError "badArguments" for another encoding than `decodeText` reads
 */
export function inputText(bytes: Uint8Array): string {
  const decoded = decodeText(bytes);
  if (decoded.kind === "text") return decoded.text;
  throw badArguments(`standard input ${decoded.message}`);
}

/**
 * Yields lines without their endings. An unterminated last line is dropped (Go's ReadString reports
 * it as an error). Bytes that are not UTF-8 stay as they are, except for a byte order mark and the
 * UTF-16 that it announces.
 */
export async function* readLines(
  stdin: AsyncIterable<Uint8Array>,
): AsyncGenerator<string, void, undefined> {
  let rest = Buffer.alloc(0);
  for await (const chunk of inUtf8(stdin)) {
    rest = Buffer.concat([rest, chunk]);
    for (let end = rest.indexOf(0x0a); end >= 0; end = rest.indexOf(0x0a)) {
      // Latin-1 keeps bytes that are not UTF-8; each character stands for one byte.
      yield rest.toString("latin1", 0, end);
      rest = rest.subarray(end + 1);
    }
  }
}
