import { type FlagValues, quotesProblem } from "../flag-value.js";
import { type FlagName, flags } from "../flags.js";
import { shownValue } from "../hide-secrets.js";
import { configLimits } from "../limits.js";
import type { Notice } from "../notice.js";

/** A warning that something the user wrote does not do what it says. */
export function ignoredInput(message: string, fields: Readonly<Record<string, unknown>>): Notice {
  return { level: "warn", message, fields, isAboutInput: true };
}

/** Warnings for valid values that are replaced, or that another flag puts out of force. */
export function ineffectiveValues(values: FlagValues): Notice[] {
  return [
    ...unenforcedChecks(values, "", CLIENT_FILTERS),
    ...unenforcedChecks(values, "peer-", PEER_FILTERS),
    ...replacedValues(values),
  ];
}

/** Flags that turn away some of the callers who show a certificate. */
const CLIENT_FILTERS = [
  "client-cert-allowed-cn",
  "client-cert-allowed-hostname",
  "client-crl-file",
] as const;
const PEER_FILTERS = [
  "peer-cert-allowed-cn",
  "peer-cert-allowed-hostname",
  "peer-crl-file",
] as const;

function unenforcedChecks(
  values: FlagValues,
  prefix: "" | "peer-",
  filters: readonly FlagName[],
): Notice[] {
  const isSet = (name: FlagName) => values.differs(name);
  const demands = [`${prefix}client-cert-auth`, `${prefix}trusted-ca-file`] as const;
  const hasFiles = isSet(`${prefix}cert-file`) || isSet(`${prefix}key-file`);
  const isAutomatic = isSet(`${prefix}auto-tls`) && !hasFiles;
  if (!isAutomatic && demands.some(isSet)) return [];
  const remedy = isAutomatic
    ? `give --${prefix}cert-file and --${prefix}key-file in place of --${prefix}auto-tls`
    : `add --${prefix}trusted-ca-file`;
  const message = "flag does not restrict callers, since they need no certificate";
  return [...demands, ...filters]
    .filter(isSet)
    .map((flag) => ignoredInput(message, { flag, remedy }));
}

function replacedValues(values: FlagValues): Notice[] {
  const { bcryptCostMin, bcryptCostMax, bcryptCostDefault, watchProgressNotifyMsMin } =
    configLimits;
  const notices: Notice[] = [];
  for (const flag of ["cors", "host-whitelist"] as const) {
    if (!values.isGiven(flag) || values.differs(flag)) continue;
    const remedy = "omit the flag to block pages from other sites";
    notices.push(ignoredInput("an empty list allows everything, like *", { flag, remedy }));
  }
  const cost = values.number("bcrypt-cost");
  if (cost < bcryptCostMin || cost > bcryptCostMax) {
    notices.push(
      ignoredInput("use default bcrypt cost instead of the invalid given cost", {
        "min-cost": bcryptCostMin,
        "max-cost": bcryptCostMax,
        "default-cost": bcryptCostDefault,
        "given-cost": cost,
      }),
    );
  }
  const progressMs = values.durationMs("watch-progress-notify-interval");
  if (progressMs > 0 && progressMs < watchProgressNotifyMsMin) {
    notices.push(
      ignoredInput("adjusting watch progress notify interval to minimum period", {
        "min-watch-progress-notify-interval": `${watchProgressNotifyMsMin}ms`,
      }),
    );
  }
  return notices;
}

/** Warnings for texts in typographic quotation marks. Values of other types are invalid in them. */
export function pastedQuotes(values: FlagValues): Notice[] {
  return flags.flatMap((flag) => {
    if (!values.isGiven(flag.name)) return [];
    const value = values.value(flag.name);
    const [problem] = [value].flat().flatMap((part) => quotesProblem(flag, String(part)) ?? []);
    if (problem === undefined) return [];
    const shown = typeof value === "string" ? shownValue(flag, value) : value;
    return ignoredInput("flag's value looks pasted", { flag: flag.name, value: shown, problem });
  });
}

/** In a file a duration may lack its unit, and whoever writes 60 rarely means nanoseconds. */
export function tinyDurations(values: FlagValues): Notice[] {
  const message = "a duration in the configuration file is in nanoseconds: 1000000000 is a second";
  return flags
    .filter(({ name, type }) => type === "duration" && values.isGiven(name))
    .filter(({ name }) => values.durationMs(name) > 0 && values.durationMs(name) < 1)
    .map(({ name, yaml }) => ignoredInput(message, { key: yaml, value: values.number(name) }));
}
