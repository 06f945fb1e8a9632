import { Archive, Archiver, MemoryTarget, type Target } from "@kvorum/backup";
import { type Clock, pause } from "@kvorum/base";
import type { MemberOptions } from "../../../packages/server/src/boot/member-options.ts";
import type { MemberParts } from "../../../packages/server/src/boot/open-member.ts";
import { ArchiveWatch } from "../../../packages/server/src/operations/backup/archive-watch.ts";
import {
  type EntryObserver,
  MemberSource,
} from "../../../packages/server/src/operations/backup/member-source.ts";
import { peersOf } from "../../../packages/server/src/operations/backup/node-backup.ts";
import type { Member } from "../../../packages/server/src/process/member/member.ts";
import type { PeerLink } from "../../../packages/server/src/replication/link/peer-link.ts";

/** The --backup-url of a cluster's machines. */
export class SimulatedBackup {
  readonly target = new MemoryTarget();
  /** How long each call takes. A process that dies meanwhile never makes it. */
  latencyMs = 5;
  /** The peer URLs of the machines that see an empty directory in place of the share. */
  readonly unmounted = new Set<string>();
  readonly #archivers = new WeakMap<Member, Archiver>();

  readonly watch: NonNullable<MemberOptions["watchBackup"]> = (options, place) => {
    const archive = this.#archiveOf(options);
    return new ArchiveWatch({ looked: archive, restored: archive }, options, place);
  };

  /** For `Member.observe`. */
  observer(member: Member, parts: MemberParts, link: PeerLink): EntryObserver {
    const { clock, logger } = parts.options;
    const source = new MemberSource(member, parts, 2 ** 30);
    const sides = { archive: this.#archiveOf(parts.options), peers: peersOf(member, parts, link) };
    const archiver = new Archiver({ ...sides, source, clock, logger, retentionMs: 3_600_000 });
    this.#archivers.set(member, archiver);
    return {
      onEntry: (entry) => source.onEntry(entry),
      standing: () => archiver.standing,
      stop: () => archiver.stop(),
    };
  }

  /** Whether the member knows that all its revisions are archived. */
  hasArchived(member: Member): boolean {
    return this.#archivers.get(member)?.status.revision === member.store.store.currentRevision;
  }

  #archiveOf({ clock, name }: MemberOptions): Archive {
    return new Archive({ target: this.#targetOf(clock, name), key: undefined, clock });
  }

  #targetOf(clock: Clock, url: string): Target {
    const reach = async () => {
      await pause(clock, this.latencyMs);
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
