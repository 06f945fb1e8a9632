import type { HeaderEncoder } from "@kvorum/api";
import { type Backend, type FastBackend, REPAIR_MEMBER } from "@kvorum/backends";
import { type Clock, type LogIndex, type Term, turn, utf8 } from "@kvorum/base";
import {
  BufferedBackend,
  type CheckpointOptions,
  type EngineMeter,
  LeaseTime,
  Lessor,
  type LessorCounters,
  type RecordSum,
  Store,
  type StoreCounters,
  WatchHub,
  type WatchSink,
} from "@kvorum/mvcc";
import { checkpointPath } from "../../data-dir/data-dir-paths.ts";
import { GrantedLeases } from "../../shared/admission/granted-leases.ts";
import { type ServerHistograms, storeTimings } from "../../shared/observe/server-histograms.ts";
import { minLeaseTtlSecondsOf } from "../../shared/timing.ts";
import { AuthStore } from "../auth/auth-store.ts";
import { authLimits } from "../auth/limits.ts";
import { openTokens } from "../auth/tokens/open-tokens.ts";
import { Alarms } from "./alarms.ts";
import { isCorruption } from "./is-corruption.ts";
import type { StoreSettings } from "./store-settings.ts";

const LOST_REVISIONS = `the store lacks revisions that were never compacted, and may have lost keys; ${REPAIR_MEMBER}`;

const CLUSTER_VERSION_KEY = utf8("clusterVersion");

/**
 * The store and the components built on the same content. A snapshot from the leader replaces all
 * but the last five fields while the member runs, so read them on each use and never cache them.
 */
export interface OpenedStore {
  backend: FastBackend;
  /** The engine's directory; undefined for a non-persistent engine. */
  engineDirectory: string | undefined;
  buffered: BufferedBackend;
  store: Store;
  lessor: Lessor;
  readonly leaseTime: LeaseTime;
  readonly grantedLeases: GrantedLeases;
  readonly watchHub: WatchHub;
  readonly alarms: Alarms;
  readonly auth: AuthStore;
}

/** The part of an opened store that a snapshot replaces. */
type Content = Pick<OpenedStore, "backend" | "engineDirectory" | "buffered" | "store" | "lessor">;

export interface OpenStoreOptions {
  readonly options: StoreSettings;
  readonly backend: Backend;
  /** The engine's directory; absent for a non-persistent engine. */
  readonly engineDirectory?: string | undefined;
  /** Nothing was ever committed to the engine. */
  readonly isNew?: boolean;
  readonly header: HeaderEncoder;
  /** Term of the last applied entry. */
  readonly term: () => Term;
  /** Index of the last applied entry. */
  readonly appliedIndex: () => LogIndex;
  readonly beforeCommit: (
    put: (bucket: "meta", key: Uint8Array, value: Uint8Array) => void,
  ) => void;
  /** As `StoreOptions.sum`. */
  readonly sum?: RecordSum;
  /** As `StoreOptions.onScanError`. */
  readonly onScanError?: (error: unknown) => void;
}

/**
 * Opens the engine's content: leases first, then keys (which attach to them), then the rest. The
 * engine belongs to the store from then on, and is closed when its content can't be opened.
 * @throws BackendError | MvccError naming what is wrong with the content
 */
export async function openStore(opening: OpenStoreOptions): Promise<OpenedStore> {
  const { options, header, term } = opening;
  // The hub reads from the store and the store notifies the hub, so both are bound late.
  let hub: WatchHub | undefined;
  const watchSink: WatchSink = {
    get isWatched() {
      return hub?.isWatched ?? false;
    },
    get createdWatchers() {
      return hub?.createdWatchers ?? 0;
    },
    wants: (key) => hub?.wants(key) ?? false,
    passed: (main) => hub?.passed(main),
    prepare: (events, stepEvents) => hub!.prepare(events, stepEvents),
    notify: (events) => hub?.notify(events),
    reset: () => hub?.reset(),
  };
  const { backend, engineDirectory, isNew = false } = opening;
  const leaseTime = new LeaseTime(options.clock);
  const grantedLeases = new GrantedLeases();
  const content = await openContent(opening, {
    backend,
    engineDirectory,
    isNew,
    watchSink,
    leaseTime,
    grantedLeases,
    signal: options.signal,
  });
  const alarms = new Alarms();
  const auth = await orClosed(content.buffered, async () => {
    await alarms.load(content.buffered);
    return await openAuth(opening, content.buffered);
  });
  const watchHub = new WatchHub({
    source: {
      get currentRevision() {
        return opened.store.currentRevision;
      },
      get compactRevision() {
        return opened.store.compactRevision;
      },
      get timeBudget() {
        return opened.store.timeBudget;
      },
      get isCold() {
        return opened.store.isCold;
      },
      pastEvents: (from, revisionsMax) => opened.store.pastEvents(from, revisionsMax),
      pastEventsOf: (range, from) => opened.store.pastEventsOf(range, from),
      keyValueAt: (key, main) => opened.store.keyValueAt(key, main),
      unreadAt: (main) => opened.store.unreadAt(main),
      readAhead: (wanted) => opened.store.readAhead(wanted),
    },
    clock: options.clock,
    header: (revision) => header.encode(revision, term()),
    onError(error) {
      options.logger.warn("failed to read history for watchers", { error: String(error) });
      // No retry gets past corruption. Watchers would get no events from a member that seems
      // healthy.
      if (isCorruption(error)) opened.buffered.fail(error);
    },
  });
  const opened: OpenedStore = { ...content, leaseTime, grantedLeases, watchHub, alarms, auth };
  hub = watchHub;
  return opened;
}

/**
 * Replaces the current content with another engine's, for a snapshot from the leader. Range
 * requests in flight finish on the old content. It is then closed, which aborts its hashes,
 * snapshots and defragmentation. Watchers catch up from the new content.
 * @param signal aborts the opening of the new content, which is closed; the old one stays in place
 */
export async function replaceContent(
  opened: OpenedStore,
  opening: OpenStoreOptions,
  { backend, directory }: { readonly backend: Backend; readonly directory: string },
  signal?: AbortSignal,
): Promise<void> {
  const { leaseTime, grantedLeases, watchHub, alarms, auth } = opened;
  const { store, lessor, buffered } = opened;
  const counters = { store: store.counters, lessor: lessor.counters };
  const content = await openContent(opening, {
    backend,
    engineDirectory: opening.engineDirectory === undefined ? undefined : directory,
    isNew: false,
    watchSink: watchHub,
    leaseTime,
    grantedLeases,
    counters,
    signal,
  });
  const takeAuth = await auth.prepare(content.buffered);
  Object.assign(opened, content);
  takeAuth();
  // Reset in the same turn: the revision has jumped, and watchers lack the events in between.
  watchHub.reset();
  lessor.demote();
  grantedLeases.replaced(content.lessor);
  await alarms.load(content.buffered);
  await store.close();
  await buffered.close();
}

function openAuth(opening: OpenStoreOptions, buffered: BufferedBackend): Promise<AuthStore> {
  const { clock, logger, auth } = opening.options;
  const { appliedIndex } = opening;
  const spec = auth?.tokens ?? { kind: "simple", ttlSeconds: authLimits.tokenTtlSeconds };
  const tokens = openTokens(spec, { clock, logger, appliedIndex });
  return AuthStore.open(buffered, { tokens, logger });
}

/** Whether all members understand stored lease checkpoints: cluster version 3.6 or above. */
function isFrom36(buffered: BufferedBackend): boolean {
  const version = buffered.get("cluster", CLUSTER_VERSION_KEY);
  const [major = 0, minor = 0] = Buffer.from(version ?? [])
    .toString("utf8")
    .split(".")
    .map(Number);
  return major > 3 || (major === 3 && minor >= 6);
}

interface ContentParts {
  readonly backend: Backend;
  readonly engineDirectory: string | undefined;
  readonly isNew: boolean;
  readonly watchSink: WatchSink;
  readonly grantedLeases: GrantedLeases;
  readonly leaseTime: LeaseTime;
  /** The counters of the content that this one replaces. */
  readonly counters?: { readonly store: StoreCounters; readonly lessor: LessorCounters };
  readonly signal: AbortSignal | undefined;
}

async function openContent(
  { options, beforeCommit, onScanError, sum }: OpenStoreOptions,
  {
    backend,
    engineDirectory,
    isNew,
    watchSink,
    leaseTime,
    grantedLeases,
    counters,
    signal,
  }: ContentParts,
): Promise<Content> {
  const { clock, logger, metrics } = options;
  const buffered = new BufferedBackend({
    backend,
    isNew,
    clock,
    beforeCommit,
    meter: engineMeter(metrics.histograms),
    commitIntervalMs: options.commitIntervalMs,
    commitDelayMsMax: options.commitDelayMsMax,
    commitOpsMax: options.commitOpsMax,
    bufferedBytesPressure: options.bufferedBytesPressure,
    onFault: options.onFault,
  });
  const lessor = new Lessor({
    store: buffered,
    clock: leaseTime,
    minTtlSeconds: minLeaseTtlSecondsOf(options),
    checkpointIntervalMs: options.leaseCheckpoints?.intervalMs,
    persistsCheckpoints: () => options.leaseCheckpoints?.persist === true || isFrom36(buffered),
    observer: grantedLeases,
    counters: counters?.lessor,
  });
  const store = await orClosed(buffered, async () => {
    await lessor.load(() => nextTurn(clock, signal));
    return await Store.open({
      backend: buffered,
      clock,
      watchSink,
      leases: lessor,
      valueCacheBytes: options.valueCacheBytes,
      txnListsBytesMax: options.txnListsBytesMax,
      compactionBatchLimit: options.compactionBatchKeys,
      compactionSleepMs: options.compactionSleepMs,
      // Only CompactHashCheck uses these hashes. A leader, also etcd's, skips a peer without one.
      hashesCompactions: options.corruptionChecks?.compactHashMs !== undefined,
      checkpoints: checkpointsOf(options, engineDirectory),
      onScanError,
      sum,
      counters: counters?.store,
      signal,
      timings: storeTimings(metrics.histograms),
      // The store marks a failure with this field.
      log: (message, fields) => logger["error" in fields ? "warn" : "info"](message, fields),
      // Not refused: etcd serves such a store too, and hands it over in its snapshots.
      onGap: ({ first, last }) => logger.error(LOST_REVISIONS, { first, last }),
    });
  });
  return { backend, engineDirectory, buffered, store, lessor };
}

async function nextTurn(clock: Clock, signal: AbortSignal | undefined): Promise<void> {
  await turn(clock);
  signal?.throwIfAborted();
}

/**
 * The checkpoint lies beside the engine's directory and is named after it, so that each content has
 * its own.
 */
function checkpointsOf(
  { fs, onFault, indexCheckpoints }: StoreSettings,
  engineDirectory: string | undefined,
): CheckpointOptions | undefined {
  if (engineDirectory === undefined) return undefined;
  const path = checkpointPath(engineDirectory);
  return { fs, path, onCorruption: onFault, isCorruption, ...indexCheckpoints };
}

/** Returns the result of `open`. If that fails, closes the engine unchanged before it throws. */
async function orClosed<Opened>(
  buffered: BufferedBackend,
  open: () => Promise<Opened>,
): Promise<Opened> {
  try {
    return await open();
  } catch (error) {
    // Report the first error, not that of the cleanup.
    await buffered.close({ commits: false }).catch(() => {});
    throw error;
  }
}

function engineMeter(histograms: ServerHistograms): EngineMeter {
  return {
    committed({ durationMs, ops, bytes }) {
      histograms.backendCommit.observe(durationMs / 1000);
      histograms.engineCommitOps.observe(ops);
      histograms.engineCommitBytes.observe(bytes);
    },
    got: (durationMs) => histograms.engineGet.observe(durationMs / 1000),
    scanned: (durationMs) => histograms.engineScan.observe(durationMs / 1000),
  };
}
