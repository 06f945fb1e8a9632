import { goQuote } from "@kvorum/base";
import { type FlagValue, type FlagValues, parseFlagValue } from "../flag-value.ts";
import type { Notice } from "../notice.ts";
import { type Environment, environmentName } from "../sources/environment.ts";
import { ignoredInput } from "../sources/ignored-input.ts";
import {
  type LegacySetting,
  legacyFlags,
  type Successor,
  translatedFlags,
} from "./legacy-flags.ts";

export type Translation =
  /** `notices` has one warning for all settings, or nothing if there were none. */
  | { readonly kind: "ok"; readonly values: FlagValues; readonly notices: readonly Notice[] }
  | { readonly kind: "error"; readonly message: string };

const WARNING = "settings of etcd 3.4 to 3.6 are deprecated; use their successors";

/**
 * Adds the successors of `settings` to a copy of `given`. A new name wins over an old one, and an
 * old flag over its variable. A setting counts as if its successor had been written.
 */
export function translateLegacy(
  given: FlagValues,
  settings: readonly LegacySetting[],
): Translation {
  let values = given;
  const translated: Record<string, string> = {};
  const ignored: Record<string, string> = {};
  for (const { flag, written, parsed } of inOrder(settings)) {
    const { successor } = flag;
    if (parsed.kind === "error") return parsed;
    if (successor.kind === "none") {
      if (successor.refusal !== undefined && parsed.value !== "" && parsed.value !== "off") {
        const what = `${written}=${goQuote(String(parsed.value))}`;
        return { kind: "error", message: `${what} was removed from etcd: ${successor.refusal}` };
      }
      ignored[written] = "it has no successor";
    } else if (isSet(values, successor)) {
      ignored[written] = `${nameOf(successor)} is already set`;
    } else {
      values = withSuccessor(values, successor, parsed.value);
      translated[written] = nameOf(successor);
    }
  }
  const notices = settings.length === 0 ? [] : [ignoredInput(WARNING, { translated, ignored })];
  return { kind: "ok", values, notices };
}

/** Splits off the legacy variables. An empty one counts as unset. */
export function takeLegacyVariables(env: Environment): {
  readonly settings: readonly LegacySetting[];
  readonly rest: Environment;
} {
  const settings: LegacySetting[] = [];
  const rest = { ...env };
  for (const flag of translatedFlags) {
    const written = environmentName(flag.name);
    const text = env[written];
    delete rest[written];
    if (!text) continue;
    let parsed = parseFlagValue(flag, text);
    if (parsed.kind === "error") {
      const message = `invalid value ${goQuote(text)} for ${written}: ${parsed.message}`;
      parsed = { kind: "error", message };
    }
    settings.push({ flag, written, source: "variable", parsed });
  }
  return { settings, rest };
}

/** Flags first, each group in the table's order. */
function inOrder(settings: readonly LegacySetting[]): LegacySetting[] {
  const rank = ({ flag, source }: LegacySetting) =>
    legacyFlags.indexOf(flag) + (source === "flag" ? 0 : legacyFlags.length);
  return [...settings].sort((left, right) => rank(left) - rank(right));
}

type Replacement = Exclude<Successor, { kind: "none" }>;

function isSet(values: FlagValues, successor: Replacement): boolean {
  if (successor.kind === "gate") return successor.name in values.givenGates();
  return values.isGiven(successor.kind === "debug" ? "log-level" : successor.name);
}

function withSuccessor(values: FlagValues, successor: Replacement, value: FlagValue): FlagValues {
  switch (successor.kind) {
    case "flag":
      return values.with(successor.name, value);
    case "gate":
      return values.with("feature-gates", { ...values.givenGates(), [successor.name]: value });
    case "debug":
      return values.with("log-level", value === true ? "debug" : "info");
  }
}

function nameOf(successor: Replacement): string {
  if (successor.kind === "gate") return `feature gate ${successor.name}`;
  return successor.kind === "debug" ? "log-level" : successor.name;
}
