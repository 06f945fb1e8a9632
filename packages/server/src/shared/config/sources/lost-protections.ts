// Settings of encryption, authentication and backup that are written where they are not read.
import { isDeepStrictEqual } from "node:util";
import { editsBetween, namesProtection } from "@kvorum/base";
import { FlagValues, parseFlagValue } from "../flag-value.js";
import { type Flag, type FlagName, flagNamed, flags } from "../flags.js";
import { type ListenUrl, usesTls } from "../listen-url.js";
import { type Environment, environmentNames } from "./environment.js";
import type { UnreadValue } from "./unread-values.js";

/** Where the user may have written something that is not read. */
export interface Written {
  readonly env: Environment;
  readonly file?: {
    readonly path: string;
    readonly unread: readonly UnreadValue[];
    /** The flags beside the file. */
    readonly commandLine: FlagValues;
  };
}

type Known = Flag<FlagName>;

/**
 * Finds the protections that were asked for, but that `values` lack. A setting that is not read
 * does no harm if it asks for nothing, or if its flag has the same value anyway.
 * @returns a message that names each of them, with its remedy
 */
export function findLostProtections(values: FlagValues, written: Written): string | undefined {
  const problems = [
    ...lostFlags(values, written),
    ...lostVariables(values, written),
    ...lostKeys(values, written),
  ];
  return problems.length === 0 ? undefined : problems.join("; ");
}

function lostFlags(values: FlagValues, { file }: Written): string[] {
  if (file === undefined) return [];
  return flags
    .filter((flag) => isLost(flag, file.commandLine.value(flag.name), values))
    .map((flag) => besideFile(`--${flag.name}`, flag, file.path));
}

function lostVariables(values: FlagValues, { env, file }: Written): string[] {
  return Object.entries(env).flatMap(([variable, text]) => {
    const name = /^(?:etcd|kvorum)_(.+)$/i.exec(variable)?.[1];
    const flag = name === undefined ? undefined : meantFlag(name);
    if (flag === undefined || !text || !isTextLost(flag, text, values)) return [];
    if (file !== undefined) return besideFile(variable, flag, file.path);
    const [meant] = environmentNames(flag);
    const remedy = flag.fileOnly
      ? `only a configuration file can set it, as "${flag.yaml}"`
      : `set only ${meant}`;
    return `the variable ${variable} would have no effect: ${remedy}`;
  });
}

function lostKeys(values: FlagValues, { file }: Written): string[] {
  return (file?.unread ?? []).flatMap(({ keys, text, reason }) => {
    const flag = flagOfKey(keys);
    const isProblem =
      flag === undefined
        ? text !== "false" && keys.some(namesProtection)
        : isTextLost(flag, text, values);
    if (text === "" || !isProblem) return [];
    const remedy = flag === undefined ? "correct or remove it" : `write it once, as ${keyOf(flag)}`;
    const what = `the key "${keys.join(".")}" in ${file!.path}`;
    return `${what} would have no effect, since it ${reason}: ${remedy}`;
  });
}

function besideFile(setting: string, flag: Known, path: string): string {
  const remedy = `move it into ${path}, as ${keyOf(flag)}`;
  return `${setting} would have no effect beside a configuration file: ${remedy}`;
}

/** A dot in a key stands for nesting, and users have copied it into their files. */
function keyOf(flag: Known): string {
  const keys = flag.yaml!.split(".").reverse();
  return keys.map((key) => `"${key}"`).join(" under ");
}

/** A member that ignores one of these is no less protected. */
const HARMLESS: ReadonlySet<FlagName> = new Set([
  "audit-log-rotation-config-json",
  "client-skip-client-san-verification",
  "cors",
  "discovery-insecure-skip-tls-verify",
  "peer-skip-client-san-verification",
  "self-signed-cert-validity",
]);

function isProtection({ name, section, yaml }: Known): boolean {
  return !HARMLESS.has(name) && (section === "Security" || namesProtection(yaml ?? ""));
}

function isTextLost(flag: Known, text: string, values: FlagValues): boolean {
  const parsed = parseFlagValue(flag, text);
  return parsed.kind === "ok" ? isLost(flag, parsed.value, values) : isProtection(flag);
}

function isLost(flag: Known, asked: unknown, values: FlagValues): boolean {
  const { name } = flag;
  if (flag.type === "urls" && name.startsWith("listen-")) {
    return (asked as readonly ListenUrl[]).some(usesTls) && !values.urls(name).some(usesTls);
  }
  // For peers this flag adds nothing to a CA file.
  if (name === "peer-client-cert-auth" && values.differs("peer-trusted-ca-file")) return false;
  const isValueOf = (some: FlagValues) => isDeepStrictEqual(asked, some.value(name));
  return isProtection(flag) && !isValueOf(new FlagValues()) && !isValueOf(values);
}

/** The flag that a key stands for, also if it is misspelt or at the wrong level. */
function flagOfKey(keys: readonly string[]): Known | undefined {
  const dotted = keys.join(".").toLowerCase();
  const exact = flags.find(({ yaml }) => yaml === dotted);
  if (exact !== undefined) return exact;
  const last = dotted.split(".").at(-1)!;
  if (!/peer.*\./.test(dotted)) return meantFlag(last);
  const flag = meantFlag(`peer-${last}`, last.replace(/^client/, "peer"), last);
  return flag?.yaml?.startsWith("client-") ? undefined : flag;
}

/** Former names, and those that are easily cut short. */
const OTHER_NAMES: ReadonlyMap<string, FlagName> = new Map([
  ["cafile", "trusted-ca-file"],
  ["trustedca", "trusted-ca-file"],
  ["peercafile", "peer-trusted-ca-file"],
  ["peertrustedca", "peer-trusted-ca-file"],
  ["crlfile", "client-crl-file"],
  ["backupkey", "backup-key-file"],
]);

/** From this length on, a name may have two typos instead of one. */
const LONG_NAME_LETTERS = 12;

/**
 * The flag with the first of these names, in any case and with any separators, or else the
 * protection whose name is a typo away. Words alone can't decide for a variable: Kubernetes sets
 * ETCD_BACKUP_PORT in every pod if there is a service "etcd-backup".
 */
function meantFlag(...names: string[]): Known | undefined {
  const lettersOf = (text: string) => text.toLowerCase().replace(/[^a-z0-9]/g, "");
  for (const edits of [0, 1, 2]) {
    for (const letters of names.map(lettersOf)) {
      if (edits === 2 && letters.length < LONG_NAME_LETTERS) continue;
      const other = OTHER_NAMES.get(letters);
      if (other !== undefined) return flagNamed(other);
      const candidates = edits === 0 ? flags : flags.filter(isProtection);
      const found = candidates.find(({ name }) => editsBetween(letters, lettersOf(name)) === edits);
      if (found !== undefined) return found;
    }
  }
  return undefined;
}
