// Recognizes the snapshot that a history began with. Its Raft index, members and history record are
// those of the cluster before the restore, so only its content tells: restored again, it has the
// origin that the member has recorded.
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Bucket, View } from "@kvorum/backends";
import { recordStream } from "@kvorum/backends/recordstream";
import { hexId, utf8 } from "@kvorum/base";
import { decodeConfChange } from "@kvorum/raft";
import { removeTemporary } from "../../boot/remove-leftovers.ts";
import { SNAP_FILES } from "../../data-dir/data-dir-paths.ts";
import {
  EMPTY_ORIGIN,
  encodeHistory,
  HistoryBuilder,
  type Origin,
} from "../../data-dir/history/history.ts";
import { summarizeWal } from "../../data-dir/judge/wal-summary.ts";
import { bumpPuts } from "../../data-dir/snapshot/restore-snapshot.ts";
import { writePosition } from "../../data-dir/stores/position.ts";
import { FOUNDING_TERM } from "../../data-dir/wal/records.ts";
import { isCorruption } from "../../state-machine/store/is-corruption.ts";
import { replayLimits } from "../offline/limits.ts";
import { OfflineStore } from "../offline/offline-store.ts";
import type { UnprovenStore } from "./refute-store.ts";
import type { SourceContext } from "./sources/source.ts";

/** What turns a snapshot into the first store of the member's history. */
export interface Beginning {
  /** The buckets of the snapshot that are left out. */
  readonly exclude: readonly Bucket[];
  /** The records that follow the snapshot's. In "meta" they replace some. */
  readonly puts: ReturnType<typeof bumpPuts>;
  /** The resulting store. */
  readonly view: View;
}

const MEMBER_BUCKETS: readonly Bucket[] = ["members", "members_removed"];

/**
 * Restores the store into a temporary directory, and compares its origin.
 * @returns undefined if the history began with other data
 */
export async function findBeginning(
  context: SourceContext,
  store: Pick<UnprovenStore, "scan" | "revision">,
  origin: Origin | undefined,
): Promise<Beginning | undefined> {
  if (origin === undefined || store.revision > origin.revision) return undefined;
  const chooseStart = () => ({ index: 0, term: 0 });
  const { snapshots, entries, damage } = await summarizeWal(context, { applied: 0, chooseStart });
  if (damage?.code === "IO") throw damage;
  const restored = snapshots.findLast(({ term }) => term === FOUNDING_TERM);
  if (restored === undefined && isDeepStrictEqual(origin, EMPTY_ORIGIN)) return undefined;
  // If the WAL has lost its beginning, the founders are unknown, but there was at least one.
  const position = { index: restored?.index ?? 1, term: FOUNDING_TERM };
  const puts = store.revision < origin.revision ? bumpPuts(origin.revision) : [];
  for (const { type, data } of entries.slice(0, position.index)) {
    const change = decodeConfChange(type, data);
    if (change === undefined || !("nodeId" in change)) continue;
    puts.push({ bucket: "members", key: utf8(hexId(change.nodeId)), value: change.context });
  }
  const history = new HistoryBuilder();
  history.origin = origin;
  history.moveTo(position);
  const recorded = encodeHistory(history.build());
  writePosition((bucket, key, value) => puts.push({ bucket, key, value }), position, recorded);
  async function* scan(bucket: Bucket) {
    if (!MEMBER_BUCKETS.includes(bucket)) yield* store.scan(bucket);
    for (const { key, value } of puts.filter((put) => put.bucket === bucket))
      yield { keys: [key], values: [value] };
  }
  const view = { scan, close: async () => {} };
  const found = await originOf(context, view).catch((error: unknown) => {
    // What is left of a damaged store may not open.
    if (!isCorruption(error)) throw error;
  });
  const isSame = found?.revision === origin.revision && found.hash === origin.hash;
  return isSame ? { exclude: MEMBER_BUCKETS, puts, view } : undefined;
}

async function originOf(context: SourceContext, view: View): Promise<Origin> {
  const { fs, engine, clock, dataDir, signal } = context;
  await removeTemporary(fs, dataDir.snapDirectory);
  const directory = join(dataDir.snapDirectory, SNAP_FILES.replay + randomUUID());
  const copy = await OfflineStore.open(
    { engine, fs, clock, directory },
    { mark: { index: 0 }, rules: replayLimits.defaultRules },
    recordStream(view, "none").chunks,
  );
  return copy.origin(signal).finally(() => copy.close());
}
