/** Says why a node didn't start, in the same words as the server log. */
export class StartError extends Error {
  override readonly name = "StartError";
  /** The log line: "listener failed" or "discovery failed" as etcd has them, or one of Kvorum's own. */
  readonly line: string;
  /** The level of that line; "fatal" unless given. */
  readonly level: "fatal" | "error";

  constructor(
    line: string,
    message: string,
    options?: { readonly cause: unknown; readonly level?: "error" },
  ) {
    super(message, options);
    this.line = line;
    this.level = options?.level ?? "fatal";
  }
}

/**
 * Thrown by a step of the start that has changed the data directory, or found it changed. The host
 * then begins the start again, with the choice of the engine. The message says why.
 */
export class StartAgain extends Error {
  override readonly name = "StartAgain";
}
