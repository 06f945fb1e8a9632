import { VALUE_SETTINGS } from "../../shared/compression/value-encoding.ts";
import { readSettings, type SettingValues } from "../../shared/settings/read-settings.ts";
import { READER_SETTINGS } from "../../shared/settings/reader.ts";
import { requireSizes } from "../../shared/settings/size-bounds.ts";

export const SETTINGS = {
  /**
   * The unit that LevelDB compresses, and must decompress to read one record. Source: a cluster's
   * objects shrank to 43 % of their size with LevelDB's default of 4 KiB, to 33 % with 32 KiB, and
   * to 31 % with 64 KiB, where a read took nearly twice as long.
   */
  block: "32KiB",
  /** Memory for decompressed blocks. Source: LevelDB's default. */
  cache: "8MiB",
  /**
   * The size of the memtable. At times two exist, each larger by a commit of 3 MB, and malloc
   * retains some memory for every thread that ever filled one. LevelDB's default of 4 MiB takes
   * some 10 MB more for the same CPU time. Source: measured.
   */
  writeBuffer: "2MiB",
  compression: ["snappy", "none"],
} as const;

export type LeveldbSettings = SettingValues<typeof SETTINGS>;

/**
 * LevelDB would silently take the nearest bound, and its binding reads 32 bits. Source:
 * SanitizeOptions in db_impl.cc.
 */
const BOUNDS = {
  block: { least: "1KiB", most: "4MiB" },
  cache: { least: "0B", most: "3GiB" },
  writeBuffer: { least: "64KiB", most: "1GiB" },
} as const;

/** @throws BackendError "ENGINE" that names the invalid setting */
export function settingsOf(
  given: Readonly<Record<string, string>>,
): LeveldbSettings & SettingValues<typeof VALUE_SETTINGS> {
  const settings = readSettings({ ...SETTINGS, ...VALUE_SETTINGS, ...READER_SETTINGS }, given);
  requireSizes(BOUNDS, settings, given);
  return settings;
}
