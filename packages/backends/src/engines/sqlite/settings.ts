import { VALUE_SETTINGS } from "../../shared/compression/value-encoding.ts";
import { readSettings, type SettingValues } from "../../shared/settings/read-settings.ts";
import { READER_SETTINGS } from "../../shared/settings/reader.ts";
import { requireSizes } from "../../shared/settings/size-bounds.ts";

export const SETTINGS = {
  /** The writer's memory for pages. Reads go through a memory map. */
  cache: "16MiB",
  /** The size of SQLite's WAL that starts a checkpoint. Source: SQLite's default of 1,000 pages. */
  writeBuffer: "4000KiB",
} as const;

export type SqliteSettings = SettingValues<typeof SETTINGS & typeof VALUE_SETTINGS>;

const BOUNDS = {
  cache: { least: "64KiB", most: "64GiB" },
  writeBuffer: { least: "512KiB", most: "1GiB" },
} as const;

/** @throws BackendError "ENGINE" that names the invalid setting */
export function settingsOf(given: Readonly<Record<string, string>>): SqliteSettings {
  const settings = readSettings({ ...SETTINGS, ...VALUE_SETTINGS, ...READER_SETTINGS }, given);
  requireSizes(BOUNDS, settings, given);
  return settings;
}
