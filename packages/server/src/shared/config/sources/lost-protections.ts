// Settings of encryption, authentication, backup, joining and the data directory that are written
// where they are not read.
import { resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { editsBetween, lettersOf, namesProtection } from "@kvorum/base";
import { dataDirOf, FlagValues, parseFlagValue } from "../flag-value.ts";
import { type Flag, type FlagName, flagNamed, flags } from "../flags.ts";
import { hrefsOf, type ListenUrl, usesTls } from "../listen-url.ts";
import { type Environment, environmentNames } from "./environment.ts";
import type { UnreadValue } from "./unread-values.ts";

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

/** What the member would start with. */
interface InForce {
  readonly values: FlagValues;
  readonly hasMember: (dataDir: string) => boolean;
}

type Known = Flag<FlagName>;

/**
 * Finds the protections that were asked for, but that the member would lack. A setting that is not
 * read does no harm if the member is as well protected without it.
 * @returns a message that names each of them, with its remedy
 */
export function findLostProtections(inForce: InForce, written: Written): string | undefined {
  const problems = [
    ...lostFlags(inForce, written),
    ...lostVariables(inForce, written),
    ...lostKeys(inForce, written),
  ];
  return problems.length === 0 ? undefined : problems.join("; ");
}

function lostFlags(inForce: InForce, { file }: Written): string[] {
  if (file === undefined) return [];
  return flags
    .filter((flag) => isLost(flag, file.commandLine.value(flag.name), inForce))
    .map((flag) => besideFile(`--${flag.name}`, flag, file.path));
}

/** Kubernetes sets these in every pod for each service, such as one named "etcd-discovery". */
const SERVICE_VARIABLE = /_(SERVICE_HOST|PORT(_.+)?)$/;

function lostVariables(inForce: InForce, { env, file }: Written): string[] {
  return Object.entries(env).flatMap(([variable, text]) => {
    const name = /^(?:etcd|kvorum)_(.+)$/i.exec(variable)?.[1];
    if (name === undefined || !text || SERVICE_VARIABLE.test(variable)) return [];
    const flag = meantFlag(name);
    if (flag === undefined || !isTextLost(flag, text, inForce)) return [];
    if (file !== undefined) return besideFile(variable, flag, file.path);
    const [meant] = environmentNames(flag);
    const remedy = flag.fileOnly
      ? `only a configuration file can set it, as "${flag.yaml}"`
      : `set only ${meant}`;
    return `the variable ${variable} would have no effect: ${remedy}`;
  });
}

function lostKeys(inForce: InForce, { file }: Written): string[] {
  return (file?.unread ?? []).flatMap(({ keys, text, reason }) => {
    const flag = flagOfKey(keys);
    const meant = new Set([flag ?? [], flagsOfUnindented(keys, inForce.values)].flat());
    const lost = [...meant].filter((each) => isTextLost(each, text, inForce));
    const isUnknown = flag === undefined && text !== "false" && keys.some(namesProtection);
    if (text === "" || (lost.length === 0 && !isUnknown)) return [];
    const places = lost.map(keyOf).join(" or ");
    const remedy = lost.length === 0 ? "correct or remove it" : `write it once, as ${places}`;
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
  // Simple tokens, the default, expire and are revoked no later than JWTs.
  "auth-token",
  "client-skip-client-san-verification",
  "cors",
  "discovery-insecure-skip-tls-verify",
  "peer-skip-client-san-verification",
  "self-signed-cert-validity",
  "tls-max-version",
]);

function isProtection({ name, section, yaml }: Known): boolean {
  if (HARMLESS.has(name)) return false;
  const isOfSection = section === "Security" || section === "Auth";
  return isOfSection || /^(backup|audit|limits)-|\.(secure|auth)\./.test(yaml ?? "");
}

function isTextLost(flag: Known, text: string, inForce: InForce): boolean {
  const parsed = parseFlagValue(flag, text);
  if (parsed.kind === "ok") return isLost(flag, parsed.value, inForce);
  // Addresses without a scheme are a list of peers all the same.
  if (flag.name === "join") return /\S:\d/.test(text) && mayFoundAlone(inForce);
  return isProtection(flag) && !isIdle(flag, inForce.values);
}

function isLost(flag: Known, asked: unknown, inForce: InForce): boolean {
  const { name } = flag;
  const { values } = inForce;
  if (flag.type === "urls" && name.startsWith("listen-")) {
    return (asked as readonly ListenUrl[]).some(usesTls) && !values.urls(name).some(usesTls);
  }
  const isValueOf = (some: FlagValues) => isDeepStrictEqual(asked, some.value(name));
  if (isValueOf(new FlagValues()) || isValueOf(values)) return false;
  switch (name) {
    case "data-dir":
      return isDataLost(String(asked), inForce, { isFirstStartLost: !values.differs(name) });
    case "name":
      return isDataLost(`${asked}.etcd`, inForce, { isFirstStartLost: false });
    case "join": {
      const listed = hrefsOf(values.urls(name));
      if (listed.length === 0) return mayFoundAlone(inForce);
      const urls = hrefsOf(asked as readonly ListenUrl[]);
      return urls.some((url) => !listed.includes(url)) && isEmpty(inForce);
    }
    case "initial-cluster-state":
    case "initial-cluster-token":
      return values.differs("join") && isEmpty(inForce);
    case "auth-token-ttl":
      return Number(asked) < values.number(name);
    case "bcrypt-cost":
      return Number(asked) > values.number(name);
    default:
      return isProtection(flag) && !isIdle(flag, values);
  }
}

function isEmpty({ values, hasMember }: InForce): boolean {
  return !hasMember(dataDirOf(values));
}

/** Whether the member would found a cluster without asking anybody for an existing one. */
function mayFoundAlone(inForce: InForce): boolean {
  const { values } = inForce;
  return !values.differs("join") && !values.differs("initial-cluster-state") && isEmpty(inForce);
}

/** Whether the flag would change nothing, even if it were read. */
function isIdle({ name }: Known, values: FlagValues): boolean {
  // A CA file already demands a certificate from each caller.
  if (name === "client-cert-auth") return values.differs("trusted-ca-file");
  if (name === "peer-client-cert-auth") return values.differs("peer-trusted-ca-file");
  if (name.startsWith("discovery-")) return !values.differs("discovery-endpoints");
  return name.startsWith("backup-") && name !== "backup-url" && !values.differs("backup-url");
}

/**
 * Whether the member would begin an empty store, though its data is in `askedDir`. A member that
 * has always run in another directory goes on there.
 * @param options.isFirstStartLost also if `askedDir` has no data yet: the default directory is
 *   rarely on the volume that the user meant
 */
function isDataLost(
  askedDir: string,
  { values, hasMember }: InForce,
  options: { readonly isFirstStartLost: boolean },
): boolean {
  const usedDir = dataDirOf(values);
  if (resolve(askedDir) === resolve(usedDir) || hasMember(usedDir)) return false;
  return options.isFirstStartLost || hasMember(askedDir);
}

/** The flag that a key stands for, also if it is misspelt or at the wrong level. */
function flagOfKey(keys: readonly string[]): Known | undefined {
  const dotted = keys.join(".").toLowerCase();
  const exact = flags.find(({ yaml }) => yaml === dotted);
  if (exact !== undefined) return exact;
  const last = dotted.split(".").at(-1)!;
  if (!/peer.*\./.test(dotted)) return meantFlag(dotted, last);
  const flag = meantFlag(`peer-${last}`, last.replace(/^client/, "peer"), last);
  return flag?.yaml?.startsWith("client-") ? undefined : flag;
}

/**
 * The flags of the sections that have a key of this name. Nothing tells which section it has left,
 * so each that is in use counts.
 */
function flagsOfUnindented(keys: readonly string[], values: FlagValues): Known[] {
  const partsOf = ({ yaml }: Known) => yaml?.split(".") ?? [];
  const nested = flags.filter((flag) => partsOf(flag).length > 1);
  if (nested.some(({ yaml }) => yaml === keys.join(".").toLowerCase())) return [];
  const name = lettersOf(keys.at(-1) ?? "");
  const named = nested.filter((flag) => lettersOf(partsOf(flag).at(-1)!) === name);
  const inUse = named.filter((flag) =>
    nested.some((other) => partsOf(other)[0] === partsOf(flag)[0] && values.differs(other.name)),
  );
  return inUse.length > 0 ? inUse : named;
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

/** These keep an empty member from founding or joining the wrong cluster. */
const JOINING: readonly FlagName[] = ["join", "initial-cluster-state", "initial-cluster-token"];

/** From this length on, a name may have two typos instead of one. */
const LONG_NAME_LETTERS = 12;

/**
 * The flag with the first of these names, in any case and with any separators, or else the
 * protection whose name is a typo away. A shared word is not enough, since scripts have their own
 * variables, such as ETCD_BACKUP_DIR. "join" is the exception: only a list of peers counts for it.
 */
function meantFlag(...names: string[]): Known | undefined {
  for (const edits of [0, 1, 2]) {
    for (const letters of names.map(lettersOf)) {
      if (edits === 2 && letters.length < LONG_NAME_LETTERS) continue;
      const other = OTHER_NAMES.get(letters);
      if (other !== undefined) return flagNamed(other);
      const candidates =
        edits === 0
          ? flags
          : flags.filter((flag) => isProtection(flag) || JOINING.includes(flag.name));
      const found = candidates.find(({ name }) => editsBetween(letters, lettersOf(name)) === edits);
      if (found !== undefined) return found;
    }
  }
  return names.some((name) => /join/i.test(name)) ? flagNamed("join") : undefined;
}
