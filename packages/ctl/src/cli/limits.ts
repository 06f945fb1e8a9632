/** Limits of the command line's input. */
export const limits = {
  /** How long text may still follow a transaction in a pipe that stays open. Own figure. */
  pipedRestMs: 3_000,
  /** The same at a terminal, where only text that was pasted with it counts. */
  pastedRestMs: 100,
} as const;
