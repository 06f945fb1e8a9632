import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { goQuote, hasLostBytes } from "@kvorum/base";
import type { Config, LoggingConfig, LogLevel } from "./config.ts";
import { type FlagValues, parseFlagValue } from "./flag-value.ts";
import { flags } from "./flags.ts";
import { helpText, usageText } from "./help.ts";
import { hideSecrets } from "./hide-secrets.ts";
import type { LegacySetting } from "./legacy/legacy-flags.ts";
import { takeLegacyVariables, translateLegacy } from "./legacy/translate.ts";
import { configLimits } from "./limits.ts";
import { defaultLogging } from "./log-config.ts";
import type { Notice } from "./notice.ts";
import { settleConfig } from "./settle-config.ts";
import { parseConfigFile } from "./sources/config-file.ts";
import { applyEnvironment, type Environment, environmentNames } from "./sources/environment.ts";
import { ignoredInput, tinyDurations } from "./sources/ignored-input.ts";
import { findLostProtections, type Written } from "./sources/lost-protections.ts";
import { meantFlag, scanArguments } from "./sources/scan-arguments.ts";
import type { SettingSource } from "./sources/setting-source.ts";
import { ADVERTISE_MISSING } from "./validate.ts";
import { type Runtime, versionText } from "./version.ts";

export interface ParseInput {
  /** The arguments after the program's name. */
  readonly argv: readonly string[];
  readonly env: Environment;
  /** Reads the configuration file. @throws an error with Node's `code`, such as "ENOENT" */
  readonly readFile: (path: string) => Uint8Array;
  /** Whether a member has data in this directory. Asked only if a data directory would be ignored. */
  readonly hasMember?: (dataDir: string) => boolean;
  /** For `--version`. */
  readonly runtime?: Runtime;
  /** From `detectDefaultHost`: replaces the default advertise URLs of a 0.0.0.0 listener. */
  readonly defaultHost?: string | undefined;
  /** Called `etcd`, the server adopts a data directory that it can give back. */
  readonly isCalledEtcd?: boolean;
}

/**
 * What the program is to do. `notices` are log lines to write first, in order. "error": write the
 * notices, then `lines` to stderr as they are, and end with `exitCode`. "help": `text` goes to
 * stdout, `usage` to stderr, exit 0.
 */
export type ParseResult =
  | { readonly kind: "run"; readonly config: Config; readonly notices: readonly Notice[] }
  | { readonly kind: "help"; readonly text: string; readonly usage: string }
  | { readonly kind: "version"; readonly text: string }
  | {
      readonly kind: "error";
      readonly exitCode: 1 | 2;
      readonly lines: readonly string[];
      readonly notices: readonly Notice[];
      /** How to log them: as configured, as far as that could be read. */
      readonly logging: LoggingConfig;
    };

const UNKNOWN_RUNTIME: Runtime = { nodeVersion: "", platform: "", architecture: "" };
/** The `etcd` executable's other commands. */
const PROXIES = ["gateway", "grpc-proxy"];
const FILE_LOADED =
  "loaded server configuration, other configuration command line flags and environment variables " +
  "will be ignored if provided";

/**
 * Turns command line, environment or configuration file into a `Config`. It is pure, and reads
 * nothing but `input`. The order of the steps and the exit codes are those of etcdmain.
 */
export function parseConfig(input: ParseInput): ParseResult {
  const scanned = scanArguments(input.argv);
  if (scanned.kind === "help") return { kind: "help", text: helpText(), usage: usageText };
  if (scanned.kind === "usage-error") {
    return {
      kind: "error",
      exitCode: 2,
      lines: [scanned.message, usageText],
      notices: [],
      logging: defaultLogging,
    };
  }
  const { values, legacy, rest } = scanned;
  const notices: Notice[] = [];
  if (rest.length > 0) {
    const [word = ""] = rest;
    if (PROXIES.includes(word)) {
      const remedy = `etcd's own "etcd ${word} start" works in front of Kvorum`;
      return failed(input, notices, `Kvorum has no ${word}: ${remedy}`);
    }
    return failed(input, notices, `${goQuote(word)} is not a valid flag${meantFlag(word)}`);
  }
  if (values.bool("version")) {
    return { kind: "version", text: versionText(input.runtime ?? UNKNOWN_RUNTIME) };
  }
  const garbled = findLostBytes(input);
  if (garbled !== undefined) {
    return failed(input, notices, `${garbled} is not UTF-8: write it in UTF-8`);
  }
  const path = values.text("config-file") || input.env.ETCD_CONFIG_FILE || "";
  if (path === "") return fromCommandLine(input, { values, legacy, notices });
  return fromFile(input, path, values);
}

/** Names an argument or variable that is not UTF-8. Its text is not shown: it may be a password. */
function findLostBytes({ argv, env }: ParseInput): string | undefined {
  const argument = argv.findIndex(hasLostBytes);
  if (argument >= 0) return `argument ${argument + 1}`;
  const names = Object.keys(env).filter((name) => /^(ETCD|KVORUM)_/.test(name));
  return names.find((name) => hasLostBytes(env[name] ?? ""));
}

function fromCommandLine(
  input: ParseInput,
  { values, legacy, notices }: Pick<Found, "values" | "legacy" | "notices">,
): ParseResult {
  const engineSource = engineSourceOf(values, input.env);
  const variables = takeLegacyVariables(input.env);
  const found = applyEnvironment(values, variables.rest);
  notices.push(...found.notices);
  if (found.error?.kind === "shadowed") {
    return { kind: "error", exitCode: 1, lines: [], notices, logging: defaultLogging };
  }
  if (found.error) return failed(input, notices, found.error.message);
  if (values.text("discovery-fallback") === "proxy") {
    const cause = `--discovery-fallback can't be configured as "proxy"`;
    return failed(input, notices, `v2 proxy is deprecated, and ${cause}`);
  }
  for (const name of ["raft-read-timeout", "raft-write-timeout"] as const) {
    if (values.durationMs(name) >= configLimits.raftTimeoutMsMin) continue;
    notices.push({ level: "info", message: `${name} increased to minimum value: 5s` });
  }
  const advertiseMissing =
    values.isGiven("listen-client-urls") && !values.isGiven("advertise-client-urls");
  return finish(input, {
    values,
    legacy: [...legacy, ...variables.settings],
    notices,
    advertiseMissing,
    engineSource,
    source: [],
    written: { env: input.env },
  });
}

/** @param values those of the command line alone */
function engineSourceOf(values: FlagValues, env: Environment): SettingSource {
  const prefix = (["KVORUM_", "ETCD_"] as const).find((each) => env[`${each}BACKEND`]);
  const isFlag = prefix === undefined || values.isGiven("backend");
  return isFlag ? { kind: "flag" } : { kind: "variable", prefix };
}

function fromFile(input: ParseInput, path: string, commandLine: FlagValues): ParseResult {
  const notices: Notice[] = [];
  let bytes: Uint8Array;
  try {
    bytes = input.readFile(path);
  } catch (error) {
    return failed(input, notices, openMessage(path, error as NodeJS.ErrnoException));
  }
  const parsed = parseConfigFile(bytes, path);
  if (parsed.kind === "error") {
    return parsed.plain
      ? { kind: "error", exitCode: 1, lines: [parsed.message], notices, logging: defaultLogging }
      : failed(input, notices, parsed.message);
  }
  const loaded: Notice = { level: "info", message: FILE_LOADED, fields: { path } };
  const { values, legacy, unknownKeys, repeatedKeys, unread } = parsed;
  notices.push(...ignoredBesideFile(commandLine, { env: input.env, path, values }));
  for (const key of unknownKeys) {
    const message = "unrecognized key in the configuration file has no effect";
    notices.push(ignoredInput(message, { path, key }));
  }
  for (const key of repeatedKeys) {
    const message = "repeated key in the configuration file: only its last value is used";
    notices.push(ignoredInput(message, { path, key }));
  }
  const engineSource = { kind: "file", path } as const;
  return finish(input, {
    values,
    legacy,
    notices,
    advertiseMissing: false,
    engineSource,
    source: [loaded],
    written: { env: input.env, file: { path, unread, commandLine } },
  });
}

function openMessage(path: string, error: NodeJS.ErrnoException): string {
  const causes: Readonly<Record<string, string>> = {
    ENOENT: "no such file or directory",
    EACCES: "permission denied",
    EISDIR: "is a directory",
  };
  const verb = error.code === "EISDIR" ? "read" : "open";
  return `${verb} ${path}: ${causes[error.code ?? ""] ?? error.message}`;
}

interface Found {
  readonly values: FlagValues;
  readonly legacy: readonly LegacySetting[];
  readonly notices: Notice[];
  /** --listen-client-urls was given on the command line without --advertise-client-urls. */
  readonly advertiseMissing: boolean;
  readonly engineSource: SettingSource;
  /** Notices about the origin of the values, due once they are known to be right. */
  readonly source: readonly Notice[];
  readonly written: Written;
}

function finish(input: ParseInput, { notices, source, ...found }: Found): ParseResult {
  const { defaultHost, isCalledEtcd = false, hasMember = () => false } = input;
  const { advertiseMissing, engineSource } = found;
  const origin = { advertiseMissing, engineSource, defaultHost, isCalledEtcd, source };
  const translation = translateLegacy(found.values, found.legacy);
  if (translation.kind === "error") return failed(input, notices, translation.message);
  const { values } = translation;
  notices.push(...translation.notices);
  if (engineSource.kind === "file") notices.push(...tinyDurations(values));
  // First, since a lost setting may be the cause of another refusal.
  const lost = findLostProtections({ values, hasMember }, found.written);
  if (lost !== undefined) return failed(input, notices, lost);
  const settled = settleConfig(values, { ...origin, running: running(input) }, notices);
  switch (settled.kind) {
    case "ok":
      return { kind: "run", config: settled.config, notices };
    case "refused":
      return failed(input, notices, settled.message, settled.logging);
    case "not-started":
      return notStarted(notices, settled.message, settled.logging);
    case "panic": {
      const lines = [settled.message];
      return { kind: "error", exitCode: 2, lines, notices, logging: defaultLogging };
    }
  }
}

const HIDES_WARNINGS: ReadonlySet<LogLevel> = new Set(["error", "panic", "fatal"]);

function failed(
  input: ParseInput,
  notices: Notice[],
  error: string,
  logging: LoggingConfig = defaultLogging,
): ParseResult {
  // Whatever the log level, the log must say why the node didn't start.
  const level = HIDES_WARNINGS.has(logging.level) ? "fatal" : "warn";
  notices.push(running(input), { level, message: "failed to verify flags", fields: { error } });
  if (error === ADVERTISE_MISSING) {
    const message = "advertise client URLs are not set";
    notices.push({ level: "warn", message, fields: { error } });
  }
  return { kind: "error", exitCode: 1, lines: [], notices, logging };
}

// etcd's line for every error of the start itself, whether or not discovery is in use.
function notStarted(notices: Notice[], error: string, logging: LoggingConfig): ParseResult {
  notices.push({ level: "fatal", message: "discovery failed", fields: { error } });
  return { kind: "error", exitCode: 1, lines: [], notices, logging };
}

function running(input: ParseInput): Notice {
  return {
    level: "info",
    message: "Running: ",
    fields: { args: ["kvorum", ...hideSecrets(input.argv)] },
  };
}

/**
 * Warnings for flags and variables beside a configuration file: Kvorum's own, those of auth, and the
 * directories. All are ignored, as in etcd; but whoever adds `--backend` expects that engine.
 * A setting that agrees with the file gets no warning.
 * @param commandLine the values of the arguments alone
 */
function ignoredBesideFile(
  commandLine: FlagValues,
  file: { readonly env: Environment; readonly path: string; readonly values: FlagValues },
): Notice[] {
  const { env, path, values } = file;
  return flags
    .filter(
      ({ section, name }) => section === "Kvorum" || section === "Auth" || name.endsWith("-dir"),
    )
    .flatMap((flag) => {
      const { name, yaml: key } = flag;
      const plain = (value: unknown) => (name.endsWith("-dir") ? resolve(String(value)) : value);
      const differs = (value: unknown) =>
        !values.isGiven(name) || !isDeepStrictEqual(plain(value), plain(values.value(name)));
      const written = environmentNames(flag).filter((variable) => {
        if (!env[variable]) return false;
        const parsed = parseFlagValue(flag, env[variable]);
        return parsed.kind !== "ok" || differs(parsed.value);
      });
      if (commandLine.isGiven(name) && differs(commandLine.value(name)))
        written.unshift(`--${name}`);
      const remedy = `${values.isGiven(name) ? "remove it, or change" : "set"} the key "${key}" in ${path}`;
      const message = "setting has no effect beside a configuration file";
      return written.map((setting) => ignoredInput(message, { setting, key, remedy }));
    });
}
