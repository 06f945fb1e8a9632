/** Writes to standard error, so that a script reads the same results with or without a warning. */
export function warn(message: string): void {
  console.error(`warning: ${message}`);
}
