import { warnOfMisuse } from "@kvorum/base/node";
import type { Config } from "../config.ts";
import { type FlagValueResult, FlagValues, parseFlagValue } from "../flag-value.ts";
import { type Flag, type FlagName, type FlagType, findFlag, flagNamed } from "../flags.ts";
import { shownValue } from "../hide-secrets.ts";
import { settleConfig } from "../settle-config.ts";
import { usesDiscovery } from "../settle-urls.ts";
import { meantFlag } from "./scan-arguments.ts";

/** `200`, `true`, `["a", "b"]`, or the text that the command line takes, such as "1m30s". */
export type FlagSetting = string | number | boolean | readonly string[];

/** The configuration as a program writes it. */
export interface ProgramOptions {
  /**
   * Created if it does not exist. Optional with the "memory" engine: without a directory everything
   * stays in memory, and nothing is left behind, however the process ends.
   */
  readonly dataDir?: string;
  /**
   * "lmdb", "leveldb", "sqlite", "rocksdb", "memory", or a module name or path. A store of another
   * engine is converted. Default: the data directory's own engine, and "lmdb" for a new one.
   */
  readonly backend?: string;
  /** The module that wrote the data directory, for converting away from it. */
  readonly previousBackend?: string;
  /**
   * Where clients connect. Default: a free port of the loopback interface. With `false` the member
   * has no client listener, and opens a peer port only if `flags` has "listen-peer-urls".
   */
  readonly listenClientUrl?: string | false;
  /**
   * The peer URLs of the cluster's members, the same list for all of them. A member without data
   * joins that cluster, takes its own former place in it, or founds it. Each member needs its own
   * "name" and "listen-peer-urls" in `flags`.
   */
  readonly join?: string | readonly string[];
  /** Any other flag of the `kvorum` executable, without its dashes: `{ "max-txn-ops": 200 }`. */
  readonly flags?: Readonly<Partial<Record<FlagName | AnyText, FlagSetting>>>;
}

/** Any string, typed so that an editor still suggests the flag names. */
type AnyText = string & Record<never, never>;

export interface ProgramConfig {
  readonly config: Config;
  readonly hasDataDir: boolean;
  /** The same as arguments of the executable, without secrets. */
  readonly commandLine: readonly string[];
}

/** The options with names of their own. */
const OWN_NAMES = [
  ["dataDir", "data-dir"],
  ["backend", "backend"],
  ["previousBackend", "previous-backend"],
  ["listenClientUrl", "listen-client-urls"],
  ["join", "join"],
] as const;

const FREE_PORT = "http://127.0.0.1:0";

/** @throws Error naming the option that is wrong as the program wrote it */
export function readProgramOptions(options: ProgramOptions): ProgramConfig {
  const settings = new Map<FlagName, FlagSetting>();
  const written = new Map<string, string>();
  for (const [option, name] of OWN_NAMES) {
    const setting = options[option];
    if (setting === undefined || setting === null) continue;
    if (option === "listenClientUrl" && setting === false) continue;
    settings.set(name, setting);
    written.set(name, option);
  }
  for (const [name, setting] of Object.entries(options.flags ?? {})) {
    if (setting === undefined || setting === null || isIdle(name, setting)) continue;
    settings.set(knownFlag(name), setting);
    written.delete(name);
  }
  const hasDataDir = settings.has("data-dir");
  const values = new FlagValues();
  for (const [name, setting] of withDefaults(settings)) {
    values.set(name, flagValue(flagNamed(name), setting, written.get(name) ?? name));
  }
  if (!values.isGiven("initial-cluster") && !values.differs("join") && !usesDiscovery(values)) {
    const urls = values.urls("initial-advertise-peer-urls");
    const name = values.text("name");
    values.set("initial-cluster", urls.map(({ href }) => `${name}=${href}`).join(","));
  }
  const settled = settleConfig(values, { engineSource: { kind: "program" } }, []);
  if (settled.kind !== "ok") {
    throw new Error(
      settled.message.replace(/--([a-z0-9-]+)/g, (flag, name: string) =>
        findFlag(name) === undefined ? flag : (written.get(name) ?? name),
      ),
    );
  }
  const commandLine = [...settings].map(
    ([name, setting]) => `--${name}=${shown(flagNamed(name), setting)}`,
  );
  const isListening = options.listenClientUrl !== false;
  const config = isListening ? settled.config : withoutListeners(settled.config, settings);
  return { config: withDefaultMode(config, settings), hasDataDir, commandLine };
}

/** Marks the compaction mode that `withDefaults` has given. */
function withDefaultMode(config: Config, settings: ReadonlyMap<FlagName, FlagSetting>): Config {
  const { compaction } = config;
  const { mode } = compaction.autoCompaction;
  if (mode !== "space" || settings.has("auto-compaction-mode")) return config;
  return { ...config, compaction: { ...compaction, autoCompaction: { mode, isDefault: true } } };
}

const CLIENT_URL_FLAGS = [
  "listen-client-urls",
  "listen-client-http-urls",
  "advertise-client-urls",
] as const;

/** Drops the free ports that `withDefaults` has given. */
function withoutListeners(config: Config, settings: ReadonlyMap<FlagName, FlagSetting>): Config {
  const given = CLIENT_URL_FLAGS.find((name) => settings.has(name));
  if (given !== undefined) {
    throw new Error(`listenClientUrl is false, but flags has "${given}": remove one of them`);
  }
  const peerUrls = settings.has("listen-peer-urls") ? config.listen.peerUrls : [];
  return {
    ...config,
    listen: { ...config.listen, clientUrls: [], peerUrls },
    clustering: { ...config.clustering, advertiseClientUrls: [] },
  };
}

/** A flag that only the executable has, at a value that asks for nothing. */
function isIdle(name: string, setting: FlagSetting): boolean {
  return (
    (name === "config-file" && setting === "") || (name === "version" && `${setting}` === "false")
  );
}

function knownFlag(name: string): FlagName {
  const flag = findFlag(name);
  if (flag === undefined) {
    const meant = meantFlag(name).replace("--", "");
    throw new Error(`there is no flag ${JSON.stringify(name)}${meant}`);
  }
  if (flag.name === "config-file" || flag.name === "version") {
    throw new Error(`${name} means nothing to a server in a program: give its flags`);
  }
  return flag.name;
}

/** Unless the settings say otherwise, a member is alone, has free ports and compacts for space. */
function withDefaults(settings: ReadonlyMap<FlagName, FlagSetting>): Map<FlagName, FlagSetting> {
  const clientUrls = settings.get("listen-client-urls") ?? FREE_PORT;
  const peerUrls = settings.get("listen-peer-urls") ?? FREE_PORT;
  const mode = settings.has("auto-compaction-retention") ? "periodic" : "space";
  return new Map<FlagName, FlagSetting>([
    ["data-dir", "/memory"],
    ["auto-compaction-mode", mode],
    ["listen-client-urls", clientUrls],
    ["advertise-client-urls", clientUrls],
    ["listen-peer-urls", peerUrls],
    ["initial-advertise-peer-urls", peerUrls],
    ...settings,
  ]);
}

/** How a value is to be written, where the command line's "parse error" says nothing of it. */
const FORMS: Partial<Record<FlagType, string>> = {
  bool: "write true or false",
  duration: 'write a duration such as "1m30s"',
  int: "write a whole number",
  int64: "write a whole number",
  uint: "write a whole number from 0 on",
  uint32: "write a whole number from 0 on",
  uint64: "write a whole number from 0 on",
};

function flagValue(flag: Flag, setting: FlagSetting, written: string) {
  if (!isSetting(setting)) {
    const kind = Object.prototype.toString.call(setting).slice(8, -1);
    throw new Error(`${written} can't be of the type ${kind}: write a text, such as a path`);
  }
  if (flag.name === "data-dir" && String(setting) === "")
    warnOfMisuse(`${written} is empty, so NAME.etcd in the working directory is used`);
  // The error about a missing file would show the key.
  if (flag.name.endsWith("-file") && String(setting).includes("-----BEGIN "))
    throw new Error(`${written} holds PEM: write the path of a file`);
  const read = readSetting(flag, setting);
  if (read.kind === "ok") return read.value;
  const choices = flag.choices.length > 0 ? `write one of ${flag.choices.join(", ")}` : undefined;
  const why = FORMS[flag.type] ?? choices ?? read.message;
  throw new Error(`${written} can't be ${JSON.stringify(shown(flag, setting))}: ${why}`);
}

/**
 * An object needs a text of its own, or it would name a path such as "[object Promise]".
 */
function isSetting(setting: unknown): boolean {
  if (setting instanceof URL) return setting.protocol !== "file:";
  if (typeof setting !== "object") return typeof setting !== "function";
  // A Buffer is a file's content, perhaps a key, which an error about a path would show.
  if (ArrayBuffer.isView(setting) || setting instanceof Error) return false;
  const { toString: textOf } = setting as object;
  return typeof textOf === "function" && textOf !== Object.prototype.toString;
}

/** A list may have commas in its items; all else is checked as the text it would be. */
function readSetting(flag: Flag, setting: FlagSetting): FlagValueResult {
  if (flag.type === "list" && Array.isArray(setting)) return { kind: "ok", value: setting };
  return parseFlagValue(flag, String(setting));
}

function shown(flag: Flag, setting: FlagSetting): FlagSetting {
  const text = shownValue(flag, String(setting));
  return text === String(setting) ? setting : text;
}
