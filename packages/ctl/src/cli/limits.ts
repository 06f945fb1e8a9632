/** Limits of the command line's input. */
export const limits = {
  /** Blank input that is read in search of ignored text; what a pipe of Linux holds. */
  blankBytesMax: 64 * 1024,
} as const;
