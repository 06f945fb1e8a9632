import { goDuration } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { SnapshotChunk } from "@kvorum/client";
import { badArguments, CtlError, failure } from "../cli/ctl-error.js";
import type { Io } from "../cli/io.js";
import { logLine } from "../cli/log-line.js";
import { humanBytes } from "../output/go-text.js";
import { ProgressBar } from "../output/progress-bar.js";
import { refuseSpecialFile, writeSnapshotFile } from "../output/snapshot-file.js";
import { type CtlContext, ctlVerb } from "./context.js";

/** A db file has whole sectors, so its SHA-256 at the end shows in the length. */
const SECTOR_BYTES = 512;
const HASH_BYTES = 32;

export const snapshotSave = ctlVerb({
  name: "save",
  usage: "save <filename>",
  summary: "Stores an etcd node backend snapshot to a given file",
  flags: {},
  async run(context, { args }) {
    const [path] = args;
    if (path === undefined || args.length !== 1) {
      throw badArguments("snapshot save expects one argument <filename>");
    }
    const version = await save(context, path);
    context.io.stdout.write(`Snapshot saved at ${path}\n`);
    if (version !== "") context.io.stdout.write(`Server version ${version}\n`);
  },
});

/** @returns the version that the server names */
async function save(context: CtlContext, path: string): Promise<string> {
  const [endpoint, ...others] = context.endpoints;
  if (endpoint === undefined || others.length > 0) {
    const list = context.endpoints.join(" ");
    const text = `snapshot must be requested to one selected node, not multiple [${list}]`;
    throw new CtlError("interrupted", text);
  }
  await refuseSpecialFile(path);
  const client = await context.client();
  const transfer: Transfer = { endpoint, version: "" };
  try {
    // A transfer has no time limit unless one was asked for.
    const timeoutMs = context.isSet("command-timeout") ? context.timeoutMs : undefined;
    const chunks = client.maintenance.snapshot({ timeoutMs, signal: context.io.interrupted });
    await writeSnapshotFile(path, (partial) => {
      logLine(context.io, "info", "created temporary db file", { path: partial });
      return fetched(context.io, chunks, transfer);
    });
  } catch (cause) {
    throw failure("interrupted", cause);
  }
  logLine(context.io, "info", "saved", { path });
  return transfer.version;
}

interface Transfer {
  readonly endpoint: string;
  /** Set by the first chunk that names one. */
  version: string;
}

/** The bytes of the chunks, with etcdctl's log lines. @throws CtlError when they end without a hash */
async function* fetched(
  io: Io,
  chunks: AsyncIterable<SnapshotChunk>,
  transfer: Transfer,
): AsyncGenerator<Uint8Array> {
  const { endpoint } = transfer;
  logLine(io, "info", "fetching snapshot", { endpoint });
  const startMs = nodeClock.nowMs();
  const bar = new ProgressBar(io.stderr, "snapshot");
  let sizeBytes = 0;
  try {
    for await (const chunk of chunks) {
      transfer.version ||= chunk.version;
      yield chunk.blob;
      sizeBytes += chunk.blob.length;
      bar.update(sizeBytes, sizeBytes + Number(chunk.remainingBytes));
    }
  } finally {
    bar.stop();
  }
  if (sizeBytes % SECTOR_BYTES !== HASH_BYTES) {
    throw new CtlError("interrupted", `sha256 checksum not found [bytes: ${sizeBytes}]`);
  }
  const took = goDuration(nodeClock.nowMs() - startMs);
  const size = humanBytes(sizeBytes);
  logLine(io, "info", "fetched snapshot", {
    endpoint,
    size,
    took,
    "etcd-version": transfer.version,
  });
}
