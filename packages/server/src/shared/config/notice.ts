/** A log line from before the logger exists. The host writes it as soon as it has a logger. */
export interface Notice {
  readonly level: "debug" | "info" | "warn" | "error" | "fatal";
  readonly message: string;
  readonly fields?: Readonly<Record<string, unknown>>;
  /** Something that the user wrote does not do what it says; the banner shows that, too. */
  readonly isAboutInput?: true;
}
