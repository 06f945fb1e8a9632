import { type Clock, cleanUpAfter, freeMemory, type LogIndex } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { objectError } from "../backup-error.ts";
import { fingerprintOf } from "../format/entries.ts";
import type { Manifest, Mark } from "../format/headers.ts";
import { type BaseId, manifestName, partName } from "../format/names.ts";
import { backupLimits } from "../limits.ts";
import { checkParts } from "../read/read-objects.ts";
import { readTargetClock } from "./read-target-clock.ts";
import type { BackupLogger, BackupSource, BaseStream } from "./source.ts";
import type { BackupStatus } from "./status.ts";

export interface BaseUpload {
  readonly archive: Archive;
  readonly source: BackupSource;
  readonly clock: Clock;
  readonly status: BackupStatus;
  readonly logger: BackupLogger;
  /**
   * The newest base so far. A new base at the same index gets a later time, so that it sorts after
   * it.
   */
  readonly after?: BaseId;
  /**
   * The last timestamp recorded for the log. The base's time is raised to at least this value,
   * because an earlier time in the base's name could hide that the clock has stepped back.
   */
  readonly notBeforeMs?: number;
  /** Called once the base's index is known. @returns the window that it goes into */
  readonly windowFor: (index: LogIndex) => Promise<string>;
  /** Awaited before the manifest is written. */
  readonly beforeManifest?: (index: LogIndex) => Promise<void>;
}

/**
 * Uploads a base: a full copy of the store, in parts. The manifest is written last, and only then
 * does the base count as complete.
 */
export async function uploadBase(
  upload: BaseUpload,
): Promise<{ readonly window: string; readonly manifest: Manifest }> {
  const { archive, source, clock, status, logger } = upload;
  const startMs = clock.nowMs();
  const stream = await source.openBase();
  const openMs = Math.ceil(clock.nowMs() - startMs);
  const earliestMs = upload.after?.index === stream.state.index ? upload.after.timeMs + 1 : 0;
  const timeMs = Math.max(earliestMs, upload.notBeforeMs ?? 0, Math.round(clock.wallMs()));
  const mark: Mark = { ...stream.state, timeMs };
  const names: string[] = [];
  const put = async (name: string, header: object, body: readonly Uint8Array[]): Promise<void> => {
    const sealed = archive.seal(name, header, body);
    if (!(await archive.create(name, sealed))) throw objectError("FOREIGN", name, "exists already");
    status.uploadedBytes += sealed.length;
    freeMemory(sealed);
  };
  let window: string;
  let manifest: Manifest;
  try {
    const [entry] = (await source.read(mark.index, mark.index)) ?? [];
    if (entry === undefined) throw new Error(`entry ${mark.index} of the base is not in the WAL`);
    window = await upload.windowFor(mark.index);
    const targetClock = await readTargetClock(archive, clock);
    let sizeBytes = 0;
    for await (const chunks of partsOf(stream)) {
      const name = partName(window, mark, names.length);
      await put(name, {}, chunks);
      names.push(name);
      for (const { length } of chunks) sizeBytes += length;
    }
    const content = { fingerprint: fingerprintOf(entry), parts: names.length, sizeBytes };
    manifest = { mark, ...content, rules: source.rules, targetClock, openMs };
  } catch (error) {
    // The uploaded parts are removed, so that repeated failures don't fill up the target.
    throw await cleanUpAfter(error, async () => {
      for (const name of names) await archive.remove(name);
    });
  } finally {
    await stream.close();
  }
  await upload.beforeManifest?.(mark.index);
  // An upload takes long, and the target may have lost its first parts meanwhile.
  await checkParts(archive, window, manifest);
  await put(manifestName(window, mark), manifest, []);
  status.baseTimeMs = mark.timeMs;
  const { revision } = mark;
  logger.info("saved a backup base", { window, revision, "size-bytes": manifest.sizeBytes });
  return { window, manifest };
}

async function* partsOf(stream: BaseStream): AsyncGenerator<readonly Buffer[], void> {
  let chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of stream.chunks) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes < backupLimits.partBytes) continue;
    yield chunks;
    for (const sent of chunks) stream.recycle(sent);
    chunks = [];
    bytes = 0;
  }
  if (chunks.length > 0) yield chunks;
}
