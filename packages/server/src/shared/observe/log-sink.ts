/** Takes whole lines, each with its newline. Must not throw: a full disk must not stop the node. */
export interface LogSink {
  write(line: string): void;
  /** Makes the next write begin with a newline. Only a stream that others write to has it. */
  breakLine?(): void;
  close(): void;
}
