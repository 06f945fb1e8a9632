import { type Clock, rethrowInvariant } from "@kvorum/base";
import type { Snapshot } from "@kvorum/raft";
import { type History, readStoredHistory } from "../../../data-dir/history/history.ts";
import { decodeMembership, type SnapMember } from "../../../data-dir/snap-files/membership-json.ts";
import { type Position, readPosition } from "../../../data-dir/stores/position.ts";
import { removeStore } from "../../../data-dir/stores/remove-store.ts";
import type { Cluster } from "../../../shared/cluster/cluster.ts";
import type { Logger } from "../../../shared/observe/logger.ts";
import type { ApplyLoop } from "../../../state-machine/apply/apply-loop.ts";
import {
  buildFromReceived,
  type InstallContext,
  useReceived,
} from "../../../state-machine/store/install-snapshot.ts";
import {
  type OpenedStore,
  type OpenStoreOptions,
  replaceContent,
} from "../../../state-machine/store/open-store.ts";
import type { ReceivedStores } from "../../../state-machine/store/received-stores.ts";
import type { SnapshotSink } from "../ready-loop.ts";
import type { LogCompactor } from "./log-compactor.ts";

export interface SnapshotInstallerOptions {
  readonly context: InstallContext;
  readonly received: ReceivedStores;
  readonly opened: OpenedStore;
  readonly opening: OpenStoreOptions;
  readonly cluster: Cluster;
  readonly applyLoop: ApplyLoop;
  readonly compactor: LogCompactor;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called with the snapshot's members before its content is installed. */
  readonly onBegin: (members: readonly SnapMember[]) => void;
  readonly onPosition: (position: Position, history: History | undefined) => void;
  /** Called when the content is in use, before any entry is applied to it. */
  readonly onContent: () => Promise<void>;
  /** Called once the cluster's members are those of the snapshot. */
  readonly onMembers: () => void;
}

/** Saves and installs a leader's snapshot when this member has fallen behind the leader's log. */
export class SnapshotInstaller implements SnapshotSink {
  readonly #options: SnapshotInstallerOptions;
  /** The directory of the engine in use. */
  #directory: string;
  #isInstalling = false;
  /** The removal of the previous engines' files. */
  #removing: Promise<void> = Promise.resolve();
  #isStopped = false;

  constructor(options: SnapshotInstallerOptions) {
    this.#options = options;
    this.#directory = options.context.dataDir.engineDirectory;
  }

  /** True while a snapshot is replacing the store's content. */
  get isInstalling(): boolean {
    return this.#isInstalling;
  }

  save(snapshot: Snapshot): Promise<void> {
    const { compactor, received } = this.#options;
    received.claim(snapshot.metadata.index);
    return compactor.saveReceived(snapshot);
  }

  /** Installs the snapshot once the entries that came before it are applied. */
  async install(snapshot: Snapshot, stop: AbortSignal): Promise<void> {
    const { compactor, applyLoop } = this.#options;
    await applyLoop.install(async () => {
      this.#isInstalling = true;
      const position = await this.#install(snapshot, stop);
      this.#isInstalling = false;
      return position;
    });
    compactor.release(snapshot.metadata.index);
  }

  /** Resolves when the removal of old files has ended. */
  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#removing;
  }

  async #install({ metadata, data }: Snapshot, stop: AbortSignal): Promise<Position> {
    const { context, received, opened, opening, cluster, logger, onPosition } = this.#options;
    const { index } = metadata;
    logger.info("applying snapshot", { "incoming-leader-snapshot-index": index });
    this.#options.onBegin(decodeMembership(data).members);
    const { backend, directory } =
      received.take(index) ?? (await buildFromReceived(context, index, stop));
    logger.info("applySnapshot: opened snapshot backend", { "snapshot-index": index });
    const position = readPosition((bucket, key) => backend.get(bucket, key));
    await received.used(index);
    await useReceived(context, index, directory);
    received.adopted(index);
    onPosition(position, readStoredHistory(backend.get.bind(backend)));
    await replaceContent(opened, opening, { backend, directory }, stop);
    await cluster.load(opened.buffered);
    this.#options.onMembers();
    await this.#options.onContent();
    const previous = this.#directory;
    this.#directory = directory;
    this.#remove(previous);
    logger.info("applied snapshot", {
      "current-applied-index": position.index,
      "incoming-leader-snapshot-index": index,
    });
    return position;
  }

  /** Removes an old engine's files in the background. */
  #remove(directory: string): void {
    const { context, clock, logger } = this.#options;
    const skipsPauses = () => this.#isStopped;
    this.#removing = this.#removing
      .then(() => removeStore({ fs: context.fs, directory, clock, skipsPauses }))
      .catch((error: unknown) => {
        rethrowInvariant(error);
        const text = "failed to remove the files of the engine before the snapshot";
        logger.warn(text, { directory, error: String(error) });
      });
  }
}
