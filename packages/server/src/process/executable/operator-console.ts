import { withManualPaths } from "@kvorum/base/node";
import type { Terminal } from "@kvorum/base/progress";
import type { LogSink } from "../../shared/observe/log-sink.ts";
import { streamSink } from "../../shared/observe/open-sinks.ts";

/** The server's non-blocking stream does not know the terminal's width. */
const COLUMNS = 80;

/**
 * Plain sentences on stderr for a person who watches the start, in addition to the log. Silent unless
 * stderr is a terminal, or a script that relays it to a person has set KVORUM_CONSOLE=1.
 */
export class OperatorConsole {
  /** For a progress bar; undefined unless stderr is a terminal. */
  readonly terminal: Terminal | undefined;
  readonly #sink: LogSink | undefined;
  /** npm has the commands on its PATH, but the user's shell may not. */
  readonly #isUnderNpm: boolean;

  constructor(env: NodeJS.ProcessEnv) {
    const isTerminal = process.stderr.isTTY === true;
    const sink = isTerminal || env.KVORUM_CONSOLE === "1" ? streamSink(process.stderr) : undefined;
    this.#sink = sink;
    this.#isUnderNpm = env.npm_lifecycle_event !== undefined;
    const write: Terminal["write"] = (text) => sink?.write(Buffer.from(text).toString());
    this.terminal = isTerminal ? { isTerminal, columns: COLUMNS, write } : undefined;
  }

  /** Writes a line. Control characters, which a path or a stored name may hold, are escaped. */
  say(text: string): void {
    const commands = /(?<=^|[\s("])(kvorum(?:ctl|utl) |kvorum --)/g;
    const runnable = this.#isUnderNpm ? text.replace(commands, "npx $1") : text;
    const escaped = (char: string) => `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`;
    this.#sink?.write(`${withManualPaths(runnable).replace(/(?!\n)\p{Cc}/gu, escaped)}\n`);
  }
}
