import type { FlagValues } from "../flag-value.ts";
import { flags } from "../flags.ts";
import { configLimits } from "../limits.ts";
import type { Notice } from "../notice.ts";

/** A warning that something the user wrote does not do what it says. */
export function ignoredInput(message: string, fields: Readonly<Record<string, unknown>>): Notice {
  return { level: "warn", message, fields, isAboutInput: true };
}

/** Warnings for valid values that are replaced. */
export function replacedValues(values: FlagValues): Notice[] {
  const { watchProgressNotifyMsMin } = configLimits;
  const progressMs = values.durationMs("watch-progress-notify-interval");
  if (progressMs <= 0 || progressMs >= watchProgressNotifyMsMin) return [];
  return [
    ignoredInput("adjusting watch progress notify interval to minimum period", {
      "min-watch-progress-notify-interval": `${watchProgressNotifyMsMin}ms`,
    }),
  ];
}

/** In a file a duration may lack its unit, and whoever writes 60 rarely means nanoseconds. */
export function tinyDurations(values: FlagValues): Notice[] {
  const message = "a duration in the configuration file is in nanoseconds: 1000000000 is a second";
  return flags
    .filter(({ name, type }) => type === "duration" && values.isGiven(name))
    .filter(({ name }) => values.durationMs(name) > 0 && values.durationMs(name) < 1)
    .map(({ name, yaml }) => ignoredInput(message, { key: yaml, value: values.number(name) }));
}
