import { stat } from "node:fs/promises";
import { join } from "node:path";
import { limits } from "@kvorum/api";
import { type Engine, isEngineName, loadEngine } from "@kvorum/backends";
import { goDuration, humanBytes, messageOf, shellWord } from "@kvorum/base";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type { ConversionPlan, ConversionReport, ConvertOptions } from "@kvorum/server/convert";
import { engineOf, loadStoredEngine, readStoredEngine } from "@kvorum/server/storage";
import { CtlError, failure } from "../cli/ctl-error.js";
import { type FlagValues, flag } from "../cli/flags.js";
import type { Io } from "../cli/io.js";
import { consoleLine, consoleWarning } from "./console-line.js";
import { type UtlContext, utlVerb } from "./context.js";
import { lockWithin } from "./stopped-member.js";

const flags = {
  "data-dir": flag.string("Required. Path to the data directory of a stopped member"),
  backend: flag.string(
    "Required. The new storage engine, with settings: lmdb, leveldb, sqlite, rocksdb, or a module " +
      "name or path",
  ),
  "previous-backend": flag.string("The module that wrote the data, if its engine is not built in"),
  "wal-dir": flag.string("Path to the WAL directory (use --data-dir if none given)"),
  "quota-backend-bytes": flag.int(
    "The member's quota, which the store must not outgrow; 0 means 2 GiB, below 0 no quota",
  ),
  "dry-run": flag.bool("Check the data and print the space needed, without converting"),
} as const;

type Given = FlagValues<typeof flags>;

export const convert = utlVerb({
  name: "convert",
  usage: "convert --data-dir {member's dir} --backend {engine} [options]",
  summary: "Converts the store of a stopped member to another storage engine",
  description:
    "Converts the store of a stopped member to another storage engine. It stays the same member.\n" +
    "With the same engine the store is rewritten, which applies or removes values=zstd.",
  flags,
  argsUsed: 0,
  async run(context, { flags: given }) {
    const missing = (["backend", "data-dir"] as const).filter((name) => given[name] === "");
    if (missing.length > 0) {
      const names = missing.map((name) => `"${name}"`).join(", ");
      throw new CtlError("error", `required flag(s) ${names} not set`);
    }
    try {
      const engines = await loadEngines(given);
      const startMs = nodeClock.nowMs();
      const report = await convertStore(context, given, engines);
      const tookMs = Math.round(nodeClock.nowMs() - startMs);
      context.io.stdout.write(conclusion(given, { ...engines, report, tookMs }));
      if (!given["dry-run"]) await warnOfOwner(context.io, given["data-dir"]);
    } catch (cause) {
      throw failure("error", cause);
    }
  },
});

type Engines = Pick<ConvertOptions, "from" | "to">;

async function loadEngines(given: Given): Promise<Engines> {
  const { "data-dir": dataDir, "previous-backend": previous } = given;
  const to = await loadEngine(given.backend);
  const stored = await readStoredEngine(nodeFileSystem, dataDir);
  if (stored === undefined) {
    // Says more about a directory of etcd.
    await engineOf(nodeFileSystem, dataDir);
    const remedy = "give --data-dir the directory that contains member/";
    throw new CtlError("error", `${dataDir} holds no data of a member: ${remedy}`);
  }
  // A module that rewrites its own store is named once.
  const own = isEngineName(to.name) || to.name !== stored.engine ? undefined : to;
  const named = previous === "" ? own : await loadEngine(previous);
  const howToName = "--previous-backend PATH_OR_PACKAGE";
  return { from: await loadStoredEngine(stored, { named, howToName }), to };
}

async function convertStore(
  { io, flags: globals }: UtlContext,
  given: Given,
  { from, to }: Engines,
): Promise<ConversionReport> {
  // It brings much of the server along, which the other verbs don't need.
  const { convertDataDir, describeStatus } = await import("@kvorum/server/convert");
  const { "data-dir": dataDir, "dry-run": isDryRun } = given;
  const quotaBytes = given["quota-backend-bytes"] || limits.quotaBytesDefault;
  const { interrupted: signal } = io;
  try {
    return await convertDataDir({
      ...{ fs: nodeFileSystem, dataDir, walDir: given["wal-dir"] || undefined },
      ...{ from, to, isDryRun, signal, clock: nodeClock, terminal: io.stderr },
      quotaBytes: quotaBytes < 0 ? undefined : quotaBytes,
      lockDirectory: (directory) => lockWithin(directory, globals.timeout, signal),
      logger: loggerOf(io),
      onStatus(status) {
        if (!io.stderr.isTerminal) consoleLine(io, `converting: ${describeStatus(status)}`);
      },
    });
  } catch (cause) {
    if (signal.aborted) throw new CtlError("interrupted", "context canceled");
    const refusal = `${dataDir} was not converted from "${from.name}" to "${to.name}"`;
    throw new CtlError("error", `${refusal}: ${messageOf(cause)}`, { cause });
  }
}

/** Only warnings are shown: the rest is the routine of a start. */
function loggerOf(io: Io): ConvertOptions["logger"] {
  const warn: ConvertOptions["logger"]["warn"] = (message, fields) =>
    consoleWarning(io, fields === undefined ? message : `${message} ${JSON.stringify(fields)}`);
  return { debug: () => {}, info: () => {}, warn, error: warn, fatal: warn };
}

function conclusion(
  given: Given,
  { from, to, report, tookMs }: Engines & { report: ConversionReport; tookMs: number },
): string {
  const { records, beforeBytes, estimatedBytes, afterBytes } = report;
  const what = `${records} records of ${given["data-dir"]} from ${from.name} to ${to.name}`;
  const before = `${humanBytes(beforeBytes)} before`;
  if (afterBytes === undefined) {
    const sizes = `${before}, about ${humanBytes(estimatedBytes)} after`;
    return `Would convert ${what}: ${sizes}.\n${spaceNeeded(report)} Nothing was converted.\n`;
  }
  const sizes = `${before}, ${humanBytes(afterBytes)} now`;
  return `Converted ${what} in ${goDuration(tookMs)}: ${sizes}.\n${configurationFor(given, to)}\n`;
}

function spaceNeeded({ neededBytes, freeBytes }: ConversionPlan): string {
  const free = freeBytes === undefined ? "" : `; ${humanBytes(freeBytes)} are free`;
  return `That needs ${humanBytes(neededBytes)} (${neededBytes} bytes) of free space${free}.`;
}

function configurationFor({ backend }: Given, to: Engine): string {
  const setting = `--backend ${shellWord(backend)}`;
  const isBuiltIn = backend.split("?", 1)[0] === to.name && isEngineName(to.name);
  const needed = isBuiltIn ? `no --backend, or ${setting}` : setting;
  return `Start the member with ${needed}. Another engine there would convert the store again.`;
}

/** After `sudo kvorumutl convert`, a member that runs as its own user could not open the new files. */
async function warnOfOwner(io: Io, dataDir: string): Promise<void> {
  const { uid, gid } = await stat(join(dataDir, "member"));
  if (uid === (process.geteuid?.() ?? uid)) return;
  const command = `chown -R ${uid}:${gid} ${shellWord(dataDir)}`;
  consoleWarning(io, `the new files belong to you, not to the directory's owner; run ${command}`);
}
