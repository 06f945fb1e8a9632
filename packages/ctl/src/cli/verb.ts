import type { Flags, FlagValues } from "./flags.ts";

/** What a verb was called with. */
export interface Invocation<F extends Flags> {
  readonly args: readonly string[];
  readonly flags: FlagValues<F>;
  /** Whether the command line has that flag, even if with its default value. */
  readonly isSet: (name: string) => boolean;
  /** How many of `args` stand before a "--"; undefined without one. */
  readonly separator: number | undefined;
}

/** One command, such as "get" or "save" of "snapshot". */
export interface Verb<Context> {
  readonly name: string;
  readonly aliases?: readonly string[];
  /** It can't be abbreviated, so that an abbreviation of an older command keeps working. */
  readonly needsFullName?: boolean;
  /** The line behind "Usage:", without the tool's name. */
  readonly usage: string;
  readonly summary: string;
  readonly description?: string;
  readonly flags: Flags;
  /** What a shell offers as the first argument. */
  readonly choices?: readonly string[];
  /** Further arguments are refused. Absent for a verb that counts them itself. */
  readonly argsUsed?: number;
  /** How many of the first arguments are a key or a value, and no range end. */
  readonly dataArgs?: number;
  run(context: Context, invocation: Invocation<Flags>): Promise<void>;
}

/** A group of verbs under one command, such as "snapshot". */
export interface Group<Context> {
  readonly name: string;
  readonly summary: string;
  readonly verbs: readonly Verb<Context>[];
}

export type Entry<Context> = Verb<Context> | Group<Context>;

export function isGroup<Context>(entry: Entry<Context>): entry is Group<Context> {
  return "verbs" in entry;
}

/** A verb whose `run` knows the types of its own flags. */
export type VerbSpec<Context, F extends Flags> = Omit<Verb<Context>, "flags" | "run"> & {
  readonly flags: F;
  run(context: Context, invocation: Invocation<F>): Promise<void>;
};

export function verb<Context, F extends Flags>(spec: VerbSpec<Context, F>): Verb<Context> {
  // The program hands each verb the values of the flags that the verb itself names.
  return { ...spec, run: (context, call) => spec.run(context, call as Invocation<F>) };
}
