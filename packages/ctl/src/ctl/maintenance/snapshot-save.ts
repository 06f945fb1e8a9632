import { apiErrorText } from "@kvorum/api";
import { goDuration, humanBytes, messageOf, progressLines } from "@kvorum/base";
import { garbageCollector, nodeClock } from "@kvorum/base/node";
import { ProgressBar } from "@kvorum/base/progress";
import type { SnapshotChunk } from "@kvorum/client";
import { badArguments, CtlError, failure } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import type { Io } from "../../cli/io.ts";
import { logLine } from "../../cli/log-line.ts";
import { refuseSpecialFile, writeSnapshotFile } from "../../output/snapshot-file.ts";
import { type CtlContext, ctlVerb } from "../context.ts";

/** A db file has whole sectors, so its SHA-256 at the end shows in the length. */
const SECTOR_BYTES = 512;
const HASH_BYTES = 32;
/**
 * A long transfer frees its received buffers after each `everyBytes`. Otherwise they make V8 collect
 * the whole heap several times a second, which takes more CPU time than the transfer.
 */
const YOUNG_COLLECTION = { fromBytes: 512 * 1024 ** 2, everyBytes: 8 * 1024 ** 2 } as const;
/** The refusals of a member that can't catch up with its cluster. */
const CUT_OFF = ["noLeader", "timeout"] as const;

export const snapshotSave = ctlVerb({
  name: "save",
  usage: "save <filename>",
  summary: "Stores an etcd node backend snapshot to a given file",
  flags: {
    "accept-stale": flag.bool(
      "Save even a member without a leader, which may lack the latest writes",
    ),
  },
  async run(context, { args, flags }) {
    const [path] = args;
    if (path === undefined || args.length !== 1) {
      throw badArguments("snapshot save expects one argument <filename>");
    }
    const version = await save(context, path, { acceptStale: flags["accept-stale"] });
    context.io.stdout.write(`Snapshot saved at ${path}\n`);
    if (version !== "") context.io.stdout.write(`Server version ${version}\n`);
  },
});

/** @returns the version that the server names */
async function save(
  context: CtlContext,
  path: string,
  { acceptStale }: { readonly acceptStale: boolean },
): Promise<string> {
  const [endpoint, ...others] = context.endpoints;
  if (endpoint === undefined || others.length > 0) {
    const list = context.endpoints.join(" ");
    const text = `snapshot must be requested to one selected node, not multiple [${list}]`;
    throw new CtlError("interrupted", text);
  }
  await refuseSpecialFile(path);
  const client = await context.client();
  const transfer: Transfer = { endpoint, version: "", sizeBytes: 0 };
  const startMs = nodeClock.nowMs();
  try {
    const chunks = client.maintenance.snapshot({
      timeoutMs: context.wholeStoreTimeoutMs,
      acceptStale,
      signal: context.io.interrupted,
    });
    await writeSnapshotFile(path, (partial) => {
      logLine(context.io, "info", "created temporary db file", { path: partial });
      return fetched(context.io, chunks, transfer);
    });
  } catch (cause) {
    const isCutOff = CUT_OFF.some((name) => messageOf(cause).includes(apiErrorText(name)));
    if (!isCutOff || acceptStale) throw failure("interrupted", cause);
    const text =
      `${messageOf(cause)}: the member at ${endpoint} may lack the latest writes. Save another ` +
      "member; or, if the cluster has lost its quorum, add --accept-stale";
    throw new CtlError("interrupted", text, { cause });
  }
  const { version, sizeBytes } = transfer;
  const [size, took] = [humanBytes(sizeBytes), goDuration(nodeClock.nowMs() - startMs)];
  const report = { endpoint, size, took, "etcd-version": version };
  logLine(context.io, "info", "fetched snapshot", report);
  logLine(context.io, "info", "saved", { path });
  return version;
}

interface Transfer {
  readonly endpoint: string;
  /** Set by the first chunk that names one. */
  version: string;
  sizeBytes: number;
}

/** The bytes of the chunks. @throws CtlError when they end without a hash */
async function* fetched(
  io: Io,
  chunks: AsyncIterable<SnapshotChunk>,
  transfer: Transfer,
): AsyncGenerator<Uint8Array> {
  logLine(io, "info", "fetching snapshot", { endpoint: transfer.endpoint });
  const lines = progressLines(nodeClock, "bytes", (fields) =>
    logLine(io, "info", "snapshot in progress", fields),
  );
  using bar = new ProgressBar(io.stderr, "snapshot", { lines });
  let collect: NodeJS.GCFunction | undefined;
  let collectAtBytes: number = YOUNG_COLLECTION.fromBytes;
  for await (const chunk of chunks) {
    transfer.version ||= chunk.version;
    yield chunk.blob;
    transfer.sizeBytes += chunk.blob.length;
    if (transfer.sizeBytes >= collectAtBytes) {
      collectAtBytes += YOUNG_COLLECTION.everyBytes;
      collect ??= garbageCollector();
      collect({ type: "minor" });
    }
    bar.update(transfer.sizeBytes, transfer.sizeBytes + Number(chunk.remainingBytes));
  }
  if (transfer.sizeBytes % SECTOR_BYTES !== HASH_BYTES) {
    throw new CtlError("interrupted", `sha256 checksum not found [bytes: ${transfer.sizeBytes}]`);
  }
}
