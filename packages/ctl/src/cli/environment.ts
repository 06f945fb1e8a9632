import { goQuote, messageOf } from "@kvorum/base";
import { CtlError } from "./ctl-error.ts";
import { type Flags, type FlagValue, parseFlag } from "./flags.ts";

interface Names {
  /** Such as "ETCDCTL" and "KVORUMCTL". */
  readonly prefixes: readonly string[];
  readonly flags: Flags;
  /** Names of the flags that stand on the command line. */
  readonly given: ReadonlySet<string>;
}

/** ETCDCTL_SOME_FLAG for some-flag. */
function environmentName(prefix: string, flag: string): string {
  return `${prefix}_${flag.toUpperCase().replaceAll("-", "_")}`;
}

/**
 * Reads flag values from the environment, for flags that are not on the command line. An empty
 * variable counts as unset.
 * @throws CtlError if a flag is set in both places, even if empty, as etcd's tools do
 */
export function readEnvironment(
  env: Readonly<Record<string, string | undefined>>,
  { prefixes, flags, given }: Names,
): Map<string, FlagValue> {
  const values = new Map<string, FlagValue>();
  for (const [name, flag] of Object.entries(flags)) {
    for (const prefix of prefixes) {
      const variable = environmentName(prefix, name);
      const text = env[variable];
      if (text === undefined) continue;
      if (given.has(name)) throw conflict(variable);
      if (text === "" || values.has(name)) continue;
      try {
        values.set(name, parseFlag(name, flag, text));
      } catch (cause) {
        const reason = messageOf(cause);
        throw new CtlError("error", `invalid value ${goQuote(text)} for ${variable}: ${reason}`);
      }
    }
  }
  return values;
}

/** Variables that stand for no global flag: API chose etcdctl's version, and verbs read the rest. */
const OTHER_NAMES = ["api", "cluster", "watch-key", "watch-range-end"];

/** For each setting, its variables under all prefixes. */
function variablesOf({ prefixes, flags }: Names): string[][] {
  return [...Object.keys(flags), ...OTHER_NAMES].map((name) =>
    prefixes.map((prefix) => environmentName(prefix, name)),
  );
}

/** @throws CtlError if two variables give one setting different values, which may be passwords */
export function refuseContradictions(
  env: Readonly<Record<string, string | undefined>>,
  names: Names,
): void {
  for (const variables of variablesOf(names)) {
    const set = variables.filter((variable) => env[variable]);
    if (new Set(set.map((variable) => env[variable])).size < 2) continue;
    throw new CtlError("error", `${set.join(" and ")} have different values: unset one of them`);
  }
}

/** A sentence for each variable that has no effect. Values are left out: they may be passwords. */
export function ignoredVariables(
  env: Readonly<Record<string, string | undefined>>,
  names: Names,
): string[] {
  const known = new Set(variablesOf(names).flat());
  return Object.keys(env)
    .filter((variable) => names.prefixes.some((prefix) => variable.startsWith(`${prefix}_`)))
    .filter((variable) => env[variable] && !known.has(variable))
    .map((variable) => `${variable} is ignored: it matches no global flag`);
}

function conflict(variable: string): CtlError {
  return new CtlError(
    "error",
    "conflicting environment variable is shadowed by corresponding command-line flag (either " +
      `unset environment variable or disable flag)): ${variable}`,
  );
}
