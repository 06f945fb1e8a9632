import type { ValueEncoding } from "../shared/compression/value-encoding.ts";
import type { SettingsDeclaration, SettingValues } from "../shared/settings/read-settings.ts";

/** What a thread needs to open the store once more. */
export interface WorkerData {
  /** URL of the module that exports the engine. */
  readonly module: string;
  readonly engineName: string;
  readonly directory: string;
  readonly settings: SettingValues<SettingsDeclaration>;
  readonly values: ValueEncoding;
  readonly copiesWrites: boolean;
}
