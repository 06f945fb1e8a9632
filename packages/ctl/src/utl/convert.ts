import { limits } from "@kvorum/api";
import { type Engine, isEngineName, loadEngine } from "@kvorum/backends";
import { goDuration, humanBytes, messageOf, shellWord } from "@kvorum/base";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type {
  ConversionPlan,
  ConversionReport,
  ConvertOptions,
  DiskSpace,
} from "@kvorum/server/convert";
import { engineOf, loadStoredEngine, readStoredEngine } from "@kvorum/server/storage";
import { CtlError, failure } from "../cli/ctl-error.ts";
import { type FlagValues, flag } from "../cli/flags.ts";
import type { Io } from "../cli/io.ts";
import { consoleLine, consoleWarning } from "./console-line.ts";
import { type UtlContext, utlVerb } from "./context.ts";
import { asOwner } from "./owner/as-owner.ts";
import { lockWithin } from "./stopped-member.ts";

const flags = {
  "data-dir": flag.string("Required. Path to the data directory of a stopped member"),
  backend: flag.string(
    "Required. The new storage engine, with settings: lmdb, leveldb, sqlite, rocksdb, a module " +
      "name or path, or etcd",
  ),
  "previous-backend": flag.string("The module that wrote the data, if its engine is not built in"),
  "wal-dir": flag.string("Path to the WAL directory (use --data-dir if none given)"),
  "quota-backend-bytes": flag.int(
    "The member's quota, which the store must not outgrow; 0 means 2 GiB, negative means no quota",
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
    "With the same engine the store is rewritten, which applies or removes values=zstd.\n" +
    "With --backend etcd the directory becomes one of etcd 3.7, or of 3.6 after a downgrade.",
  flags,
  argsUsed: 0,
  async run(context, { flags: given }) {
    const missing = (["backend", "data-dir"] as const).filter((name) => given[name] === "");
    if (missing.length > 0) {
      const names = missing.map((name) => `"${name}"`).join(", ");
      throw new CtlError("error", `required flag(s) ${names} not set`);
    }
    try {
      const run = given.backend === "etcd" ? toEtcd : toEngine;
      const backends = [given.backend, given["previous-backend"]];
      const member = { dataDir: given["data-dir"], walDir: given["wal-dir"], backends };
      context.io.stdout.write(await asOwner(member, () => run(context, given)));
    } catch (cause) {
      throw failure("error", cause);
    }
  },
});

/** @returns the text to print */
async function toEngine(context: UtlContext, given: Given): Promise<string> {
  const to = await loadEngine(given.backend);
  const from = await loadSourceEngine(given, to);
  const { convertDataDir } = await import("@kvorum/server/convert");
  const { text } = await convertStore(context, given, {
    from,
    to: to.name,
    run: (options) => convertDataDir({ ...options, to }),
  });
  return given["dry-run"] ? text : `${text}${configurationFor(given, to)}\n`;
}

/** @returns the text to print */
async function toEtcd(context: UtlContext, given: Given): Promise<string> {
  const { convertToEtcd, finishReturn } = await import("@kvorum/server/adopt");
  if (await finishReturn(directoryOf(context, given))) {
    return `${given["data-dir"]} already is a data directory of etcd.\n`;
  }
  const from = await loadSourceEngine(given);
  const conversion = { from, to: "etcd", run: convertToEtcd };
  const { text, report } = await convertStore(context, given, conversion);
  const versions = report.fitsEtcd36
    ? "etcd 3.6 or 3.7 can start on the result, without Kvorum's own flags."
    : "etcd 3.7 can start on the result, without Kvorum's own flags. For 3.6, first run " +
      "kvorumctl downgrade enable 3.6 while Kvorum serves.";
  const kept = report.keptPath && `etcd does not need ${report.keptPath}, from the adoption.\n`;
  return `${text}${versions}\n${kept ?? ""}`;
}

async function loadSourceEngine(given: Given, to?: Engine): Promise<Engine> {
  const { "data-dir": dataDir, "previous-backend": previous } = given;
  const stored = await readStoredEngine(nodeFileSystem, dataDir);
  if (stored === undefined) {
    // Says more about a directory of etcd.
    await engineOf(nodeFileSystem, dataDir);
    const remedy = "give --data-dir the directory that contains member/";
    throw new CtlError("error", `${dataDir} holds no data of a member: ${remedy}`);
  }
  // A module that rewrites its own store is named once.
  const own = to?.name === stored.engine && !isEngineName(to.name) ? to : undefined;
  const named = previous === "" ? own : await loadEngine(previous);
  const howToName = "--previous-backend PATH_OR_PACKAGE";
  return loadStoredEngine(stored, { named, howToName });
}

function directoryOf({ io, flags: globals }: UtlContext, given: Given) {
  return {
    fs: nodeFileSystem,
    dataDir: given["data-dir"],
    walDir: given["wal-dir"] || undefined,
    isDryRun: given["dry-run"],
    lockDirectory: (directory: string) => lockWithin(directory, globals.timeout, io.interrupted),
  };
}

interface Conversion<Report> {
  readonly from: Engine;
  /** The target's name. */
  readonly to: string;
  readonly run: (options: Omit<ConvertOptions, "to">) => Promise<Report>;
}

async function convertStore<Report extends ConversionReport>(
  context: UtlContext,
  given: Given,
  { from, to, run }: Conversion<Report>,
): Promise<{ readonly report: Report; readonly text: string }> {
  // It brings much of the server along, which the other verbs don't need.
  const { describeStatus } = await import("@kvorum/server/convert");
  const { io } = context;
  const quotaBytes = given["quota-backend-bytes"] || limits.quotaBytesDefault;
  const { interrupted: signal } = io;
  const startMs = nodeClock.nowMs();
  try {
    const report = await run({
      ...directoryOf(context, given),
      from,
      signal,
      clock: nodeClock,
      terminal: io.stderr,
      quotaBytes: quotaBytes < 0 ? undefined : quotaBytes,
      logger: loggerOf(io),
      onStatus(status) {
        if (!io.stderr.isTerminal) consoleLine(io, `converting: ${describeStatus(status)}`);
      },
    });
    const what = `${report.records} records of ${given["data-dir"]} from ${from.name} to ${to}`;
    return { report, text: conclusion(what, report, Math.round(nodeClock.nowMs() - startMs)) };
  } catch (cause) {
    if (signal.aborted) throw new CtlError("interrupted", "context canceled");
    const refusal = `${given["data-dir"]} was not converted from "${from.name}" to "${to}"`;
    throw new CtlError("error", `${refusal}: ${messageOf(cause)}`, { cause });
  }
}

/** Only warnings are shown: the rest is the routine of a start. */
function loggerOf(io: Io): ConvertOptions["logger"] {
  const warn: ConvertOptions["logger"]["warn"] = (message, fields) =>
    consoleWarning(io, fields === undefined ? message : `${message} ${JSON.stringify(fields)}`);
  return { debug: () => {}, info: () => {}, warn, error: warn, fatal: warn };
}

function conclusion(what: string, report: ConversionReport, tookMs: number): string {
  const { beforeBytes, estimatedBytes, afterBytes } = report;
  const before = `${humanBytes(beforeBytes)} before`;
  if (afterBytes === undefined) {
    const sizes = `${before}, about ${humanBytes(estimatedBytes)} after`;
    return `Would convert ${what}: ${sizes}.\n${spaceNeeded(report)} Nothing was converted.\n`;
  }
  const sizes = `${before}, ${humanBytes(afterBytes)} now`;
  return `Converted ${what} in ${goDuration(tookMs)}: ${sizes}.\n`;
}

function spaceNeeded(plan: ConversionPlan): string {
  const amount = ({ neededBytes, freeBytes }: DiskSpace, where = ""): string => {
    const free = freeBytes === undefined ? "" : `; ${humanBytes(freeBytes)} are free`;
    return `${humanBytes(neededBytes)} (${neededBytes} bytes) of free space${where}${free}.`;
  };
  const others = plan.otherDisks.map(
    (disk) => ` It also needs ${amount(disk, ` in ${disk.directory}`)}`,
  );
  return `That needs ${amount(plan)}${others.join("")}`;
}

function configurationFor({ backend }: Given, to: Engine): string {
  const setting = `--backend ${shellWord(backend)}`;
  const isBuiltIn = backend.split("?", 1)[0] === to.name && isEngineName(to.name);
  const needed = isBuiltIn ? `no --backend, or ${setting}` : setting;
  return `Start the member with ${needed}. Another engine there would convert the store again.`;
}
