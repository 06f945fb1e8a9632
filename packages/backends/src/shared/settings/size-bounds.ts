import { BackendError } from "../../port/port.ts";
import { readSettings } from "./read-settings.ts";

type Size = `${number}${"B" | "KiB" | "MiB" | "GiB"}`;

/**
 * @param given the settings as they were typed, for the message
 * @throws BackendError "ENGINE" that names a setting whose size is out of its bounds
 */
export function requireSizes<Name extends string>(
  bounds: Readonly<Record<Name, { readonly least: Size; readonly most: Size }>>,
  settings: Readonly<Record<NoInfer<Name>, number>>,
  given: Readonly<Record<string, string>>,
): void {
  for (const name of Object.keys(bounds) as Name[]) {
    const bound: { readonly least: Size; readonly most: Size } = bounds[name];
    const { least, most } = readSettings(bound, {});
    if (settings[name] >= least && settings[name] <= most) continue;
    const range = `a size from ${bound.least} to ${bound.most}`;
    throw new BackendError("ENGINE", `its setting "${name}" is ${range}, not "${given[name]}"`);
  }
}
