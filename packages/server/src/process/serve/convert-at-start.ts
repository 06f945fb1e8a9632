// A start whose --backend differs from the data directory's engine converts the store first.
import { loadEngine, shownBackend } from "@kvorum/backends";
import { goDuration, humanBytes, messageOf, timeLeftText } from "@kvorum/base";
import type { Terminal } from "@kvorum/base/progress";
import type { MemberOptions } from "../../boot/member-options.ts";
import type { StoredEngine } from "../../data-dir/stores/engine-file.ts";
import { loadStoredEngine } from "../../data-dir/stores/stored-engine.ts";
import { convertDataDir } from "../../operations/convert/convert-data-dir.ts";
import type { ConversionReport } from "../../operations/convert/plan.ts";
import {
  type ConversionStatus,
  describeStatus,
  type ProgressOptions,
} from "../../operations/convert/progress.ts";
import { openOrRepair, type RepairHost } from "../../operations/repair/open-or-repair.ts";
import type { Config } from "../../shared/config/config.ts";
import { spellSetting } from "../../shared/config/sources/setting-source.ts";
import { StartAgain } from "../../shared/start-error.ts";
import { type EngineObjects, holdsDataOf, settingThatKeeps } from "./choose-engine.ts";

/** How the host of a node shows a conversion, beside the log. */
export interface ConversionDisplay {
  /** Gets a progress bar. The log then has no lines of progress. */
  readonly terminal: Terminal | undefined;
  /** Takes a sentence at the beginning, every few seconds, and after success. */
  show(stage: "begun" | "running" | "finished", text: string): void;
}

export interface StartConversion {
  readonly config: Config;
  readonly stored: StoredEngine;
  readonly engines: EngineObjects | undefined;
  readonly display: ConversionDisplay | undefined;
  /** A corrupt store is repaired with its own engine first. */
  readonly repair: RepairHost;
}

/** @throws Error that says why the store was not converted, and how to start without converting */
export async function convertAtStart(
  member: MemberOptions,
  conversion: StartConversion,
): Promise<void> {
  const { config, stored, display } = conversion;
  const { clock, logger, dataDir } = member;
  const { engine: value, engineSource } = config.backend;
  const [from, to] = [stored.engine, member.engine.name];
  const origin = spellSetting(engineSource, "backend", shownBackend(value, member.engine));
  const fields = { "data-dir": dataDir, from, to };
  logger.warn("converting the store to another engine", { ...fields, "requested-by": origin });
  display?.show("begun", `Converting ${dataDir} from ${from} to ${to}, because of ${origin}`);
  const startMs = clock.nowMs();
  const {
    records,
    beforeBytes,
    afterBytes = 0,
  } = await convert(member, conversion).catch((cause: unknown) => {
    if (cause instanceof StartAgain) throw cause;
    const refusal = `${holdsDataOf(config, stored)}, and was not converted to "${to}"`;
    const reason = messageOf(cause).replace(/\.?( Nothing was changed\.)?$/, "");
    const remedy = `To continue without converting, start with ${settingThatKeeps(config, stored)}`;
    throw new Error(`${refusal}: ${reason}. ${remedy}`, { cause });
  });
  const took = goDuration(Math.round(clock.nowMs() - startMs));
  const sizes = { "previous-size-bytes": beforeBytes, "size-bytes": afterBytes };
  logger.info("converted the store", { ...fields, records, ...sizes, took });
  const growth = `${humanBytes(beforeBytes)} before, ${humanBytes(afterBytes)} now`;
  display?.show("finished", `Converted ${records} records in ${took}: ${growth}`);
}

async function convert(
  member: MemberOptions,
  { config, stored, engines, display, repair }: StartConversion,
): Promise<ConversionReport> {
  const { fs, dataDir, walDir, lockDirectory, signal, autoRepair = false } = member;
  const { previousEngine, engineSource, quotaBytes } = config.backend;
  const named =
    engines?.previous ??
    (previousEngine === undefined ? undefined : await loadEngine(previousEngine));
  const howToName = spellSetting(engineSource, "previous-backend", "PATH_OR_PACKAGE");
  const from = await loadStoredEngine(stored, { named, howToName });
  const disk = { fs, dataDir, walDir, ...(lockDirectory && { lockDirectory }) };
  const reporting = reportingOf(member, display);
  const options = {
    ...disk,
    ...reporting,
    from,
    to: member.engine,
    quotaBytes,
    signal,
    autoRepair,
  };
  const open = () => convertDataDir(options);
  return openOrRepair({ options: { ...member, engine: from }, host: repair, open });
}

/** Sends a conversion's progress to the display, and to the log unless a terminal has a bar. */
export function reportingOf(
  { clock, logger }: MemberOptions,
  display: ConversionDisplay | undefined,
): ProgressOptions & Pick<MemberOptions, "logger"> {
  const terminal = display?.terminal;
  const onStatus = (status: ConversionStatus): void => {
    display?.show("running", `Converting: ${describeStatus(status)}`);
    if (terminal !== undefined) return;
    logger.info("conversion in progress", {
      step: status.step,
      "done-bytes": status.doneBytes,
      "total-bytes": status.totalBytes,
      "time-left": timeLeftText(status.leftMs),
    });
  };
  return { clock, logger, terminal, onStatus };
}
