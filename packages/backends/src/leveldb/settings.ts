import { VALUE_SETTINGS } from "../compression/value-encoding.js";
import { readSettings, type SettingValues } from "../define/settings.js";
import { READER_SETTINGS } from "../lifecycle/open-with-fallback.js";
import { BackendError } from "../port.js";

/**
 * `block` is the unit that LevelDB compresses, and must decompress to read one record. Source: a
 * cluster's objects shrank to 43 % of their size with LevelDB's default of 4 KiB, to 33 % with
 * 32 KiB, and to 31 % with 64 KiB, where a read took nearly twice as long.
 */
export const SETTINGS = { block: "32KiB" } as const;

export type LeveldbSettings = SettingValues<typeof SETTINGS>;

/** LevelDB would silently take the nearest of these. Source: SanitizeOptions in its db_impl.cc. */
const BLOCK_BYTES = { least: 1 << 10, most: 4 << 20 };

/** @throws BackendError "ENGINE" that names the invalid setting */
export function settingsOf(
  given: Readonly<Record<string, string>>,
): LeveldbSettings & SettingValues<typeof VALUE_SETTINGS> {
  const { block, values } = readSettings(
    { ...SETTINGS, ...VALUE_SETTINGS, ...READER_SETTINGS },
    given,
  );
  if (block >= BLOCK_BYTES.least && block <= BLOCK_BYTES.most) return { block, values };
  const text = `its setting "block" is a size from 1KiB to 4MiB, not "${given.block}"`;
  throw new BackendError("ENGINE", text);
}
