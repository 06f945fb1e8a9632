import type { FlagValues } from "../flag-value.js";
import { flags } from "../flags.js";
import type { Notice } from "../notice.js";
import { type Environment, environmentNames } from "./environment.js";
import { ignoredInput } from "./ignored-input.js";

/**
 * Warnings for flags and variables beside a configuration file: Kvorum's own, those of auth, and the
 * directories. All are ignored, as in etcd; but whoever adds `--backend` expects that engine.
 * @param commandLine the values of the arguments alone
 */
export function ignoredBesideFile(
  commandLine: FlagValues,
  { env, path }: { readonly env: Environment; readonly path: string },
): Notice[] {
  return flags
    .filter(
      ({ section, name }) => section === "Kvorum" || section === "Auth" || name.endsWith("-dir"),
    )
    .flatMap((flag) => {
      const variables = environmentNames(flag).filter((name) => env[name]);
      const written = commandLine.isGiven(flag.name) ? [`--${flag.name}`, ...variables] : variables;
      const remedy = `set the key "${flag.yaml}" in ${path}`;
      const message = "setting has no effect beside a configuration file";
      return written.map((setting) => ignoredInput(message, { setting, key: flag.yaml, remedy }));
    });
}
