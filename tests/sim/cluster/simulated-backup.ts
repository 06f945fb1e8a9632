import { Archive, MemoryTarget, type Target } from "@kvorum/backup";
import { type Clock, pause } from "@kvorum/base";
import type { MemberOptions } from "../../../packages/server/src/boot/member-options.ts";
import type { MemberParts } from "../../../packages/server/src/boot/open-member.ts";
import { ArchiveWatch } from "../../../packages/server/src/operations/backup/archive-watch.ts";
import { MemberBackup } from "../../../packages/server/src/operations/backup/member-backup.ts";
import type { EntryObserver } from "../../../packages/server/src/operations/backup/member-source.ts";
import type { Member } from "../../../packages/server/src/process/member/member.ts";
import type { PeerLink } from "../../../packages/server/src/replication/link/peer-link.ts";

/** The --backup-url of a cluster's machines. */
export class SimulatedBackup {
  readonly target = new MemoryTarget();
  /** How long each call takes. A process that dies meanwhile never makes it. */
  latencyMs = 5;
  /** The peer URLs of the machines that see an empty directory in place of the share. */
  readonly unmounted = new Set<string>();
  /** The peer URLs of the machines that can't reach the target. */
  readonly cutOff = new Set<string>();
  readonly #backups = new WeakMap<Member, MemberBackup>();

  readonly watch: NonNullable<MemberOptions["watchBackup"]> = (options, place) => {
    const archive = this.#archiveOf(options);
    return new ArchiveWatch({ looked: archive, restored: archive }, options, place);
  };

  /** For `Member.observe`. */
  observer(member: Member, parts: MemberParts, link: PeerLink): EntryObserver {
    const archive = this.#archiveOf(parts.options);
    const limits = { retentionMs: 3_600_000, backlogBytesMax: 2 ** 30 };
    const backup = new MemberBackup({ ...limits, archive, member, parts, link });
    this.#backups.set(member, backup);
    return backup.observer;
  }

  of(member: Member): MemberBackup {
    return this.#backups.get(member)!;
  }

  /** Whether the member knows that all its revisions are archived. */
  hasArchived(member: Member): boolean {
    return this.of(member).archiver.status.revision === member.store.store.currentRevision;
  }

  #archiveOf({ clock, name }: MemberOptions): Archive {
    return new Archive({ target: this.#targetOf(clock, name), key: undefined, clock });
  }

  #targetOf(clock: Clock, url: string): Target {
    const reach = async () => {
      await pause(clock, this.latencyMs);
      if (this.cutOff.has(url)) return Object.assign(new MemoryTarget(), { isDown: true });
      return this.unmounted.has(url) ? new MemoryTarget() : this.target;
    };
    return {
      url: this.target.url,
      create: async (name, bytes) => (await reach()).create(name, bytes),
      read: async (name) => (await reach()).read(name),
      sizeOf: async (name) => (await reach()).sizeOf(name),
      remove: async (name) => (await reach()).remove(name),
      readClock: async () => (await reach()).readClock(),
      async *list(options) {
        yield* (await reach()).list(options);
      },
      close() {},
    };
  }
}
