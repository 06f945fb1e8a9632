import { BackendError } from "../../port/port.ts";

/** The default value, or a list of choices with the default first. */
type Setting = string | number | boolean | readonly [string, ...string[]];

/** The settings of an engine: their names and defaults. */
export type SettingsDeclaration = Readonly<Record<string, Setting>>;

const UNITS = {
  B: 1,
  kB: 1e3,
  KB: 1e3,
  MB: 1e6,
  GB: 1e9,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  ms: 1,
  s: 1e3,
  m: 60e3,
  h: 3_600e3,
} as const;
type Unit = keyof typeof UNITS;

/** The value type of each setting, derived from its default. */
export type SettingValues<Settings extends SettingsDeclaration> = {
  readonly [Name in keyof Settings]: Settings[Name] extends readonly (infer Choice)[]
    ? Choice
    : Settings[Name] extends boolean
      ? boolean
      : Settings[Name] extends number | `${number}${Unit}`
        ? number
        : string;
};

type Kind = "size" | "duration" | "number" | "boolean" | "text";

const EXPECTED: Readonly<Record<Kind, string>> = {
  size: "a size such as 64MB",
  duration: "a duration such as 500ms",
  number: "a number",
  boolean: "true or false",
  text: "a text",
};

const QUANTITY = /^(\d+(?:\.\d+)?) ?([A-Za-z]+)$/;

/**
 * Parses the given settings and fills in the defaults.
 * @param given the values as strings, by name
 * @throws BackendError "ENGINE" that names the invalid setting and lists the valid ones
 */
export function readSettings<Settings extends SettingsDeclaration>(
  declared: Settings,
  given: Readonly<Record<string, string>>,
): SettingValues<Settings> {
  const values: Record<string, string | number | boolean> = {};
  for (const [name, setting] of Object.entries(declared)) {
    const value = defaultOf(setting);
    values[name] = typeof value === "string" ? readAs(kindOf(setting), value)! : value;
  }
  for (const [name, text] of Object.entries(given)) {
    if (!Object.hasOwn(declared, name)) {
      throw new BackendError("ENGINE", `it has no setting "${name}"; ${listOf(declared)}`);
    }
    const setting = declared[name]!;
    const kind = kindOf(setting);
    const choices = isChoice(setting) ? setting : undefined;
    const value = choices?.includes(text) === false ? undefined : readAs(kind, text);
    if (value === undefined) {
      const expected = choices === undefined ? EXPECTED[kind] : `one of ${choices.join(", ")}`;
      const what = `its setting "${name}" is ${expected}, not "${text}"`;
      throw new BackendError("ENGINE", `${what}; ${listOf(declared)}`);
    }
    values[name] = value;
  }
  return values as SettingValues<Settings>;
}

/** The bytes of a size such as "64MB" or "2 GiB"; undefined for any other text. */
export function parseSize(text: string): number | undefined {
  return readAs("size", text) as number | undefined;
}

/** Whether a setting takes any text, and so may hold a secret. */
export function isFreeText(setting: Setting): boolean {
  return !isChoice(setting) && kindOf(setting) === "text";
}

/** A free-text default is left out, since a module may take it from its environment. */
function listOf(declared: SettingsDeclaration): string {
  const settings = Object.entries(declared).map(
    ([name, setting]) => `${name}=${isFreeText(setting) ? "TEXT" : defaultOf(setting)}`,
  );
  return settings.length === 0 ? "it has none" : `there are, with defaults: ${settings.join(", ")}`;
}

function isChoice(setting: Setting): setting is readonly [string, ...string[]] {
  return typeof setting === "object";
}

function defaultOf(setting: Setting): string | number | boolean {
  return isChoice(setting) ? setting[0] : setting;
}

function kindOf(value: Setting): Kind {
  if (isChoice(value)) return "text";
  if (typeof value !== "string") return typeof value as "number" | "boolean";
  if (readAs("size", value) !== undefined) return "size";
  return readAs("duration", value) === undefined ? "text" : "duration";
}

function readAs(kind: Kind, text: string): string | number | boolean | undefined {
  if (kind === "text") return text;
  if (kind === "boolean") return text === "true" || (text === "false" ? false : undefined);
  if (kind === "number") return text.trim() === "" || Number.isNaN(+text) ? undefined : +text;
  const [, amount, unit] = QUANTITY.exec(text) ?? [];
  if (unit === undefined || !Object.hasOwn(UNITS, unit)) return undefined;
  if (unit.endsWith("B") !== (kind === "size")) return undefined;
  return Math.round(Number(amount) * UNITS[unit as Unit]);
}
