// Which engine a start uses: the one that the user names, or else the data directory's own.
import { type Engine, isEngineName, loadEngine, shownBackend } from "@kvorum/backends";
import { type FileSystem, messageOf } from "@kvorum/base";
import { dataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { hasEtcdDatabase } from "../../data-dir/foreign-data.ts";
import {
  backendValueOf,
  type StoredEngine,
  storedEngineOf,
} from "../../data-dir/stores/engine-file.ts";
import { loadStoredEngine, readStoredEngine } from "../../data-dir/stores/stored-engine.ts";
import type { Config } from "../../shared/config/config.ts";
import { spellSetting } from "../../shared/config/sources/setting-source.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { StartError } from "../../shared/start-error.ts";

/** Engines that a program passes as objects, in place of `backend` and `previousBackend`. */
export interface EngineObjects {
  readonly engine?: Engine | undefined;
  readonly previous?: Engine | undefined;
}

export interface ChosenEngine {
  readonly engine: Engine;
  /** The engine and its settings without secrets, for the log and the banner. */
  readonly label: string;
  /** The directory's engine, if it is another one: the store must be converted first. */
  readonly convertFrom: StoredEngine | undefined;
  /** True if the directory is etcd's, and the start may adopt it. */
  readonly adopts?: boolean;
}

export interface ChooseOptions {
  readonly config: Config;
  readonly fs: FileSystem;
  readonly logger: Logger;
  readonly engines?: EngineObjects | undefined;
}

/** Changes nothing on the disk. @throws StartError */
export async function chooseEngine(options: ChooseOptions): Promise<ChosenEngine> {
  const { config, fs, engines } = options;
  const { engine: value, isEngineGiven, engineSource } = config.backend;
  const load = async () => engines?.engine ?? (await loadEngine(value).catch(unusable));
  // First, so that a wrong name is reported whatever else is wrong.
  const given = isEngineGiven ? await load() : undefined;
  const label = shownBackend(value, given);
  const { dataDir } = config.member;
  if (await hasEtcdDatabase(fs, dataDirPaths(dataDir)).catch(unreadable)) {
    // An engine.json beside etcd's database is stale. Without adoption, opening the directory fails.
    const adopts = config.backend.adoptEtcdData !== "never";
    return { engine: given ?? (await load()), label, convertFrom: undefined, adopts };
  }
  const stored = await readStoredEngine(fs, dataDir).catch(unreadable);
  if (stored === undefined)
    return { engine: given ?? (await load()), label, convertFrom: undefined };
  if (given === undefined) {
    const howToName = spellSetting(engineSource, "backend", "PATH_OR_PACKAGE");
    const engine = await loadStoredEngine(stored, { howToName }).catch((cause: unknown) => {
      const message = `${holdsDataOf(config, stored)}, but ${messageOf(cause)}`;
      throw new StartError("discovery failed", message, { cause });
    });
    return { engine, label: backendValueOf(stored), convertFrom: undefined };
  }
  if (given.name !== stored.engine) return { engine: given, label, convertFrom: stored };
  warnOfOtherSettings(options, { stored, given: storedEngineOf(given) });
  return { engine: given, label, convertFrom: undefined };
}

/** How a message about the directory's engine begins. */
export function holdsDataOf({ member }: Config, { engine }: StoredEngine): string {
  return `${member.dataDir} holds data of the storage engine ${JSON.stringify(engine)}`;
}

/** The setting with which the directory opens as it is, as the user would write it. */
export function settingThatKeeps({ backend }: Config, stored: StoredEngine): string {
  const module = shownBackend(backend.previousEngine ?? "PATH_OR_PACKAGE");
  const value = isEngineName(stored.engine) ? backendValueOf(stored) : module;
  return spellSetting(backend.engineSource, "backend", value);
}

function unreadable(cause: unknown): never {
  throw new StartError("discovery failed", messageOf(cause), { cause });
}

function unusable(cause: unknown): never {
  throw new StartError("the storage engine can't be used", messageOf(cause), { cause });
}

/** An explicit --backend replaces the recorded settings, also by none. */
function warnOfOtherSettings(
  { config, logger }: ChooseOptions,
  { stored, given }: Readonly<Record<"stored" | "given", StoredEngine>>,
): void {
  if (stored.settings === "" || stored.settings === given.settings) return;
  logger.warn("the engine's settings differ from those of the last start, and replace them", {
    "previous-settings": stored.settings,
    settings: given.settings,
    remedy: `to keep them, start with ${settingThatKeeps(config, stored)}`,
  });
}
