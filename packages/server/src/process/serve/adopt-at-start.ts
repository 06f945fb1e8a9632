// A start on the data directory of etcd adopts it first, if the configuration allows that.
import { goDuration, humanBytes, messageOf, shellWord } from "@kvorum/base";
import type { MemberOptions } from "../../boot/member-options.ts";
import { adoptDataDir } from "../../operations/adopt/adopt-data-dir.ts";
import type { Config } from "../../shared/config/config.ts";
import { StartError } from "../../shared/start-error.ts";
import { type ConversionDisplay, reportingOf } from "./convert-at-start.ts";

/** @throws StartError that says why the directory was not adopted, and what works instead */
export async function adoptAtStart(
  member: MemberOptions,
  { config, display }: { readonly config: Config; readonly display: ConversionDisplay | undefined },
): Promise<void> {
  const { clock, logger, dataDir, engine } = member;
  const { adoptEtcdData, quotaBytes } = config.backend;
  const fields = { "data-dir": dataDir, backend: engine.name };
  logger.warn("adopting the data directory of etcd", fields);
  display?.show("begun", `Adopting etcd's data directory ${dataDir}, with ${engine.name}`);
  const startMs = clock.nowMs();
  const scope = adoptEtcdData === "any" ? "any" : "reversible";
  const options = { ...member, ...reportingOf(member, display), quotaBytes, scope } as const;
  const report = await adoptDataDir(options).catch((cause: unknown) => {
    const message = `etcd's data directory ${dataDir} was not adopted: ${messageOf(cause)}`;
    // Not "fatal": after a line of that level, Bitnami's scripts delete the data directory.
    const details = { cause, level: "error" } as const;
    throw new StartError("failed to adopt the data directory of etcd", message, details);
  });
  const { records, beforeBytes, afterBytes, clusterVersion, kept } = report;
  const took = goDuration(Math.round(clock.nowMs() - startMs));
  logger.info("adopted the data directory of etcd", {
    ...fields,
    "cluster-version": clusterVersion,
    records,
    "previous-size-bytes": beforeBytes,
    "size-bytes": afterBytes,
    took,
  });
  const use =
    "It is a backup without any later write, for etcdutl snapshot restore --skip-hash-check. " +
    "Never copy it back: the way back is kvorumutl convert --backend etcd. " +
    `To free ${humanBytes(beforeBytes)}, run: rm ${shellWord(kept.path)}`;
  logger.warn("kept the database of etcd", { path: kept.path, index: kept.index, use });
  const keeping = `etcd's database is kept as ${kept.path}. ${use}`;
  display?.show("finished", `Adopted ${records} records in ${took}. ${keeping}`);
}
