import { goQuote } from "@kvorum/base";
import type { LoggingConfig, LogLevel, LogRotation } from "./config.ts";
import type { FlagValues } from "./flag-value.ts";

export type LogConfigResult =
  | { readonly kind: "ok"; readonly value: LoggingConfig }
  | { readonly kind: "error"; readonly message: string }
  /** etcd panics with this text and exit status 2. */
  | { readonly kind: "panic"; readonly message: string };

/** The logging of a node whose flags can't be read. */
export const defaultLogging: LoggingConfig = {
  level: "info",
  format: "json",
  outputs: ["default"],
  rotation: undefined,
};

export const JOURNAL_OUTPUT = "systemd/journal";

const LEVELS = new Set<string>(["debug", "info", "warn", "error", "panic", "fatal"]);
/** Other names that zap takes. */
const LEVEL_OF_NAME = new Map([
  ["", "info"],
  ["warning", "warn"],
  ["dpanic", "panic"],
]);
const STREAMS = new Set(["default", "stderr", "stdout"]);
const DAY_MS = 86_400_000;
const MEGABYTE = 1024 * 1024;
const DEFAULT_SIZE_MEGABYTES = 100;

/** The logging flags, checked. Messages are etcd's. */
export function readLogConfig(values: FlagValues): LogConfigResult {
  const logger = values.text("logger");
  if (logger === "capnslog") return fail("--logger=capnslog is removed in v3.5");
  if (logger !== "zap") return fail(`unknown logger option ${goQuote(logger)}`);
  const listed = values.list("log-outputs");
  const outputs = listed.length === 0 ? ["default"] : listed;
  if (outputs.length > 1 && outputs.includes("default")) {
    return fail('multi logoutput for "default" is not supported yet');
  }
  if (outputs.length > 1 && outputs.includes(JOURNAL_OUTPUT)) {
    return fail(`--log-outputs=${JOURNAL_OUTPUT} can't be combined with other outputs`);
  }
  let rotation: LogRotation | undefined;
  if (values.bool("enable-log-rotation")) {
    const read = readRotation(outputs, values.text("log-rotation-config-json"));
    if (typeof read === "string") return fail(read);
    rotation = read;
  }
  const given = values.text("log-level");
  const level = LEVEL_OF_NAME.get(given.toLowerCase()) ?? given.toLowerCase();
  if (!LEVELS.has(level)) {
    return { kind: "panic", message: `unrecognized level: ${goQuote(given)}` };
  }
  const format = values.text("log-format");
  if (format !== "json" && format !== "console" && format !== "") {
    return fail(`unknown log format: ${format}, supported values json, console`);
  }
  return {
    kind: "ok",
    value: { level: level as LogLevel, format: format || "json", outputs, rotation },
  };
}

function fail(message: string): LogConfigResult {
  return { kind: "error", message };
}

function readRotation(outputs: readonly string[], json: string): LogRotation | string {
  const files = outputs.filter((output) => !STREAMS.has(output));
  if (files.length !== 1) {
    return "--log-outputs requires a single file path when --log-rotate-config-json is defined";
  }
  return parseRotation(json);
}

/** Parses lumberjack's settings. @returns the message of what is wrong, if anything is */
export function parseRotation(json: string): LogRotation | string {
  let parsed: unknown;
  try {
    parsed = JSON.parse(json);
  } catch (error) {
    return `improperly formatted log rotation config: ${syntaxMessage(json, error as Error)}`;
  }
  if (typeof parsed !== "object" || parsed === null) {
    return `invalid log rotation config: not an object: ${json}`;
  }
  // As Go's decoder: names in any case, and null leaves the default.
  const given = Object.entries(parsed).filter(([, value]) => value !== null);
  const fields = Object.fromEntries(given.map(([name, value]) => [name.toLowerCase(), value]));
  for (const [name, value] of Object.entries(fields)) {
    const wanted = name === "localtime" || name === "compress" ? "boolean" : "number";
    const known = ["maxsize", "maxage", "maxbackups", "localtime", "compress"].includes(name);
    if (known && typeof value !== wanted) {
      return `invalid log rotation config: ${name} must be a ${wanted}`;
    }
  }
  const number = (name: string) => (fields[name] as number | undefined) ?? 0;
  return {
    maxSizeBytes: (number("maxsize") || DEFAULT_SIZE_MEGABYTES) * MEGABYTE,
    maxAgeMs: number("maxage") * DAY_MS,
    maxBackups: number("maxbackups"),
    localTime: fields.localtime === true,
    compress: fields.compress === true,
  };
}

/** Go words the commonest mistake, a text that ends too early, in its own way. */
function syntaxMessage(json: string, error: Error): string {
  const [, position] = /at position (\d+)/.exec(error.message) ?? [];
  const ended = position === undefined || Number(position) >= json.length;
  return ended ? "unexpected end of JSON input" : error.message;
}
