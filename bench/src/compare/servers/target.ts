import { execFile } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { delimiter, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { isEngineName, loadEngine, redactorOf, shownBackend } from "@kvorum/backends";
import { BenchError } from "../../bench-error.ts";
import { SILENCE_MS_MAX } from "../../wire/silence-watch.ts";
import type { SettingPosition } from "../run-record.ts";
import { shownSetting, splitContender } from "./server-settings.ts";

/** A server that a comparison starts: what to run, and what it is called in the report. */
export interface Target {
  readonly name: string;
  readonly command: string;
  /** The value of `--backend`; undefined for etcd, and for a server that runs already. */
  readonly backend?: string;
  /** True for an engine that does not come with Kvorum. */
  readonly isModule?: boolean;
  /** Hides the secret settings of `backend` in a text. Whatever a report quotes goes through it. */
  readonly redact?: (text: string) => string;
  /** Before those that every server gets (data directory, addresses). */
  readonly args: readonly string[];
  /** Its own server flags, which override those of the command. */
  readonly flags?: readonly string[];
  /** Its environment; that of this process when absent. */
  readonly env?: NodeJS.ProcessEnv;
  /** Make it print its version. */
  readonly versionArgs: readonly string[];
  /** The version that an already running server has reported. */
  readonly version?: string;
  /** True for what the others are held against. */
  readonly isReference: boolean;
  /** False where the data end with the process: nothing that restarts is asked of it. */
  readonly isPersistent: boolean;
  /** Restores a snapshot: gets `snapshot restore FILE --data-dir DIR` behind these. */
  readonly utility: { readonly command: string; readonly args: readonly string[] };
  /** Behind them. */
  readonly restoreArgs: readonly string[];
  readonly point?: SettingPosition;
}

const KVORUM = fileURLToPath(new URL("../../../../packages/server/bin/kvorum.js", import.meta.url));

const KVORUMUTL = fileURLToPath(
  new URL("../../../../packages/ctl/bin/kvorumutl.js", import.meta.url),
);

/** The heap settings of packages/server/bin/kvorum.js, which decide what an allocation costs. */
export const MEMBER_FLAGS = ["--max-semi-space-size=8", "--initial-old-space-size=128"];
export const MEMBER_ENV = {
  MALLOC_ARENA_MAX: "1",
  MIMALLOC_ALLOW_THP: "0",
  MALLOC_MMAP_THRESHOLD_: "1048576",
  MALLOC_TRIM_THRESHOLD_: "16777216",
};

/**
 * @param contender a built-in engine, or the path or name of a module, and then any server flags
 * @throws BackendError "ENGINE"
 */
export async function kvorumTarget(contender: string): Promise<Target> {
  const [engine, flags] = splitContender(contender);
  const loaded = await loadEngine(engine);
  const { capabilities } = loaded;
  const shown = shownBackend(engine, loaded);
  const redactSecrets = redactorOf(engine, loaded) ?? String;
  const isModule = !isEngineName(engine.split("?")[0]!);
  const name = isModule && isEngineName(loaded.name) ? `${loaded.name} (module)` : loaded.name;
  // A command line quotes its words as JSON does.
  const escaped = (text: string): string => JSON.stringify(text).slice(1, -1);
  const target: Target = {
    name: `kvorum ${name}${shown.replace(/^[^?]*/, "")}`,
    backend: engine,
    isModule,
    redact: (text) =>
      redactSecrets(text.split(engine).join(shown).split(escaped(engine)).join(escaped(shown))),
    // As when it is run by name: the script's header sets up Node and the C library, and finds this
    // Node on PATH.
    command: "/bin/sh",
    args: [KVORUM, "--backend", engine],
    env: {
      ...process.env,
      PATH: [dirname(process.execPath), process.env.PATH].join(delimiter),
      // A repair at a restart would hide that the engine has lost data.
      KVORUM_AUTO_REPAIR: "false",
    },
    versionArgs: [KVORUM, "--version"],
    isReference: false,
    isPersistent: capabilities.persistent,
    utility: { command: process.execPath, args: [KVORUMUTL] },
    // As etcdutl does, the restore must keep the snapshot's revisions, past ones included.
    restoreArgs: ["--backend", engine, "--bump-revision", "0"],
  };
  return withFlags(target, flags);
}

/** The target with these server flags, which its name then has. */
function withFlags(target: Target, flags: readonly string[]): Target {
  if (flags.length === 0) return target;
  const secrets = flags
    .filter((flag) => shownSetting(flag) !== flag)
    .map((flag) => flag.slice(flag.indexOf("=") + 1))
    .filter((value) => value !== "")
    .flatMap((value) => [value, value.replaceAll(",", "%2C")]);
  const { redact = String } = target;
  return {
    ...target,
    name: [target.name, ...flags.map(shownSetting)].join(" "),
    flags,
    redact: (text) =>
      secrets.reduce((rest, value) => rest.replaceAll(value, "(hidden)"), redact(text)),
  };
}

/** Turns Kvorum's cache of records off; 0 would mean its default size. etcd has none. */
export function uncachedArgs({ backend }: Target): readonly string[] {
  return backend === undefined ? [] : ["--cache-bytes", "1"];
}

/** @param path the server's executable; its `etcdutl` is expected beside it */
function etcdTarget(path: string): Target {
  return {
    name: "etcd",
    // It may be started in another directory.
    command: resolve(path),
    args: [],
    isReference: true,
    isPersistent: true,
    versionArgs: ["--version"],
    utility: { command: join(dirname(path), "etcdutl"), args: [] },
    restoreArgs: [],
  };
}

/** A server that somebody else runs: nothing of it can be started. */
export function runningTarget(
  name: string,
  { version, isReference }: { readonly version: string; readonly isReference: boolean },
): Target {
  return {
    name,
    version,
    isReference,
    isPersistent: true,
    command: "",
    args: [],
    versionArgs: [],
    utility: { command: "", args: [] },
    restoreArgs: [],
  };
}

/**
 * The etcds to compare with: those at `paths`, else the one on PATH, else none. The first of several is
 * the reference, and each is called by its version.
 * @throws BenchError "USAGE"
 */
export async function findEtcds(paths: readonly string[] | undefined): Promise<Target[]> {
  const contenders = (paths ?? etcdOnPath()).map(splitContender);
  const [wrong] = contenders.find(([path]) => !isExecutable(path)) ?? [];
  if (wrong !== undefined) throw new BenchError("USAGE", `--etcd ${wrong} is no program`);
  const targets = contenders.map(([path, flags]) => withFlags(etcdTarget(path), flags));
  if (targets.length < 2) return targets;
  const versions = await Promise.all(targets.map(versionOf));
  const names = targets.map(({ name }, i) => name.replace("etcd", `etcd ${versions[i]}`));
  return targets.map((target, i) => {
    const isAlone = names.filter((name) => name === names[i]).length === 1;
    return { ...target, name: `${names[i]}${isAlone ? "" : ` #${i + 1}`}`, isReference: i === 0 };
  });
}

function etcdOnPath(): string[] {
  const directories = (process.env.PATH ?? "").split(delimiter).filter((entry) => entry !== "");
  const found = directories.map((directory) => join(directory, "etcd")).find(isExecutable);
  return found === undefined ? [] : [found];
}

/** "3.7.1", as the program prints it; "unknown" where it doesn't. */
export async function versionOf({ command, versionArgs, version, env }: Target): Promise<string> {
  if (version !== undefined) return version;
  try {
    const limits = { timeout: SILENCE_MS_MAX, killSignal: "SIGKILL" } as const;
    const { stdout } = await promisify(execFile)(command, [...versionArgs], { env, ...limits });
    const versions = [...stdout.matchAll(/^(?!Go )\w+ Version: (\S+)$/gm)];
    // Kvorum names the etcd whose API it speaks first, and itself last.
    return versions.at(-1)?.[1] ?? "unknown";
  } catch {
    return "unknown";
  }
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
