import type { kvorumpb } from "@kvorum/api";
import {
  type Archive,
  Archiver,
  type BackupPeers,
  type BackupStanding,
  ownerText,
  restoreText,
} from "@kvorum/backup";
import { pause, rethrowInvariant } from "@kvorum/base";
import type { Entry } from "@kvorum/raft";
import type { MemberParts } from "../../boot/open-member.ts";
import { memberPath } from "../../data-dir/data-dir-paths.ts";
import type { PeerLink } from "../../replication/link/peer-link.ts";
import { memberBackupLimits } from "./limits.ts";
import {
  type BackedUpMember,
  type BackupControl,
  type EntryObserver,
  MemberSource,
} from "./member-source.ts";
import type { RestoreRecord } from "./restore-record.ts";

export interface MemberBackupOptions {
  readonly archive: Archive;
  readonly member: BackedUpMember;
  readonly parts: MemberParts;
  readonly link: PeerLink;
  readonly retentionMs: number;
  readonly backlogBytesMax: number;
}

/** The backup of one running member: its archiver, and what the member needs of that. */
export class MemberBackup implements BackupControl {
  readonly archiver: Archiver;
  /** The restore that has begun the cluster, from the moment at which the member would serve. */
  restore: RestoreRecord | undefined;
  readonly #options: MemberBackupOptions;
  readonly #source: MemberSource;

  constructor(options: MemberBackupOptions) {
    const { archive, member, parts, retentionMs, backlogBytesMax } = options;
    const { fs, clock, logger, isEphemeral, restoresFromBackup: restores } = parts.options;
    const { dataDir } = parts.disk;
    const file = { fs, path: memberPath(dataDir, "backupState"), isStale: !dataDir.hasWal };
    this.#options = options;
    this.#source = new MemberSource(member, parts, backlogBytesMax);
    this.archiver = new Archiver({
      archive,
      source: this.#source,
      peers: peersOf(options),
      stateFile: isEphemeral ? undefined : file,
      clock,
      logger,
      retentionMs,
      restores,
    });
  }

  get observer(): EntryObserver {
    const onEntry = (entry: Entry) => this.#source.onEntry(entry);
    return { onEntry, control: this, stop: () => this.archiver.stop() };
  }

  standing(): BackupStanding {
    return this.archiver.standing;
  }

  admit(onFence: (reason: string | undefined) => void): Promise<void> {
    const { parts, archive } = this.#options;
    const { clock, logger } = parts.options;
    const restore = this.#source.restore();
    this.restore = restore;
    const isFirstStart = parts.disk.isNew || parts.restoredRevision > 0;
    const isRecent = clock.wallMs() - (restore?.timeMs ?? 0) < memberBackupLimits.restoreNewsMs;
    if (restore && (isFirstStart || isRecent)) {
      const fields = { url: archive.url, revision: restore.revision, detail: restoreText(restore) };
      logger.warn("this cluster was restored from its backup", fields);
    }
    return this.archiver.fence.admit(onFence);
  }

  async report(): Promise<kvorumpb.BackupReport> {
    const { ownership, fence } = this.archiver;
    const { reportWaitMs } = memberBackupLimits;
    // Another member may just have claimed the archive. A failure is in the log and the metrics.
    const checked = ownership.checked(0).catch(rethrowInvariant);
    await Promise.race([checked, pause(this.#options.parts.options.clock, reportWaitMs)]);
    const { role } = ownership;
    const { reason } = fence;
    return {
      ownerProblem: role && "problem" in role ? role.problem : (reason ?? ""),
      isFenced: reason !== undefined,
      restore: this.restore && { ...this.restore, stateTimeMs: this.restore.stateTimeMs ?? 0 },
    };
  }

  async claim(): Promise<Omit<kvorumpb.ClaimBackupResponse, "header">> {
    const { role, former } = await this.archiver.claim();
    const formerOwner = former === undefined || role === "owner" ? "" : ownerText(former);
    return { url: this.#options.archive.url, formerOwner };
  }
}

/** The other members, as the archiver sees them. */
function peersOf({ member, parts, link }: MemberBackupOptions): BackupPeers {
  const { id: ownId, consensus } = member;
  return {
    ownId,
    ids: () => parts.cluster.members().flatMap(({ id }) => (id === ownId ? [] : [id])),
    isConnected: (id) => link.connectedSinceMs(id) !== undefined,
    followed() {
      const { leader, term } = consensus.node;
      return leader === 0n || leader === ownId ? undefined : { leader, term };
    },
    ask: (id) => link.backupStandingOf(id),
  };
}
