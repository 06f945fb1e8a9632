import { shellWord } from "@kvorum/base";
import type { FlagName } from "../flags.ts";

/** Where the user sets a flag's value. */
export type SettingSource =
  | { readonly kind: "flag" | "program" }
  | { readonly kind: "variable"; readonly prefix: "KVORUM_" | "ETCD_" }
  | { readonly kind: "file"; readonly path: string };

/**
 * A setting as the user would write it there. A remedy must use the same source: a flag conflicts with
 * its variable, and a configuration file overrides both.
 */
export function spellSetting(source: SettingSource, name: FlagName, value: string): string {
  switch (source.kind) {
    case "flag":
      return `--${name} ${shellWord(value)}`;
    case "variable":
      return `${source.prefix}${name.toUpperCase().replaceAll("-", "_")}=${shellWord(value)}`;
    case "file":
      return `${name}: ${JSON.stringify(value)} in ${source.path}`;
    case "program": {
      const option = name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase());
      return `${option}: ${JSON.stringify(value)} in startEmbedded`;
    }
  }
}
