import { hexId } from "@kvorum/base";
import type { Message } from "@kvorum/raft";
import { type PeerRoute, routeHeaders } from "../http/peer-route.ts";
import { PeerError } from "../peer-error.ts";
import type { PeerHost } from "../peer-host.ts";
import { logRefusal, refusalOf } from "../pipeline.ts";
import { postStore, type StoreChunks } from "./post-store.ts";
import { SNAPSHOT_PATHS, type SnapshotForm } from "./snapshot-form.ts";

/** A store to send. */
export interface SnapshotContent extends StoreChunks {
  readonly form: SnapshotForm;
  /** As announced in the log; the bytes themselves end where `chunks` ends. */
  readonly totalBytes: number;
  /** Called once, when nothing more is read, whatever came of it. */
  close(): void;
}

export interface SnapshotSenderOptions extends PeerRoute {
  readonly host: PeerHost;
}

/**
 * Posts a snapshot: the length-prefixed message, then the store, with backpressure from the
 * receiver. Reports the outcome to the host; never throws.
 */
export async function sendSnapshot(
  options: SnapshotSenderOptions,
  message: Message,
  content: SnapshotContent,
): Promise<void> {
  const { peerId, picker, status, cells, clock, logger, host } = options;
  const startMs = clock.nowMs();
  const fields = {
    "snapshot-index": message.snapshot?.metadata.index ?? 0,
    "remote-peer-id": hexId(peerId),
    bytes: content.totalBytes,
    size: readableSize(content.totalBytes),
    // etcd's lines know no form: there is only one.
    ...(content.form === "database" ? {} : { form: content.form }),
  };
  logger.info("sending database snapshot", fields);
  cells.snapshotsSending.value++;
  const url = picker.pick();
  const failure = await attempt(options, { url, message, content });
  cells.snapshotsSending.value--;
  content.close();
  if (failure === undefined) {
    status.activate();
    cells.sentBytes.value += content.totalBytes;
    cells.snapshotSends.value++;
    cells.snapshotSendSeconds.observe((clock.nowMs() - startMs) / 1000);
    logger.info("sent database snapshot", fields);
    host.reportSnapshot(message, true);
    return;
  }
  logger.warn("failed to send database snapshot", { ...fields, error: failure });
  if (url !== undefined) picker.markUnreachable(url);
  // With the streams up, only another snapshot would mark the peer active again.
  if (!options.hasStreams())
    status.deactivate({ source: "sendMsgSnap", action: "post", reason: failure.message });
  cells.sendFailures.value++;
  cells.snapshotSendFailures.value++;
  host.reportUnreachable(peerId);
  host.reportSnapshot(message, false);
  if (failure.code === "REMOVED") host.onRemoved();
}

/** What humans call it, in powers of 1000, as etcd's log lines do. */
export function readableSize(bytes: number): string {
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  if (bytes < 10) return `${bytes} B`;
  const power = Math.min(units.length - 1, Math.floor(Math.log(bytes) / Math.log(1000)));
  const value = Math.floor((bytes / 1000 ** power) * 10 + 0.5) / 10;
  return `${value < 10 ? value.toFixed(1) : value.toFixed(0)} ${units[power]}`;
}

interface Delivery {
  readonly url: string | undefined;
  readonly message: Message;
  readonly content: SnapshotContent;
}

async function attempt(
  options: SnapshotSenderOptions,
  { url, message, content }: Delivery,
): Promise<PeerError | undefined> {
  const { local, peerId, logger, signal } = options;
  if (url === undefined) return new PeerError("UNREACHABLE", "the peer has no URL");
  const path = SNAPSHOT_PATHS[content.form];
  const post = { url, path, headers: routeHeaders(options), signal, message, content };
  const response = await postStore(options, { ...post, probes: true });
  if (response instanceof PeerError) return response;
  const refusal = refusalOf(response, `${url}${path}`);
  if (refusal === undefined) return undefined;
  logRefusal(refusal, { response, logger, local, peerId });
  // The receiver says why it could not save it; etcd leaves that out.
  if (refusal.status !== 500) return refusal;
  const reason = response.body.toString("utf8").trimEnd();
  return new PeerError("REFUSED", `${refusal.message}: ${reason}`, { status: refusal.status });
}
