import type { LogIndex } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { asBackupError } from "../backup-error.ts";
import { entriesOf } from "../format/entries.ts";
import type { Mark } from "../format/headers.ts";
import type { Window } from "./catalog.ts";
import { missingSegment, readLog } from "./read-objects.ts";
import type { EntryEffect, Replica } from "./replica.ts";
import { timeText } from "./resolve-time.ts";

export interface RestoredPosition {
  readonly archive: Archive;
  readonly window: Window;
  /** Whether the timeline continues in a later window, after a gap. */
  readonly endsInGap: boolean;
  readonly replica: Replica;
  /** The last entry that the replica has applied. */
  readonly index: LogIndex;
}

/**
 * Returns a warning if users or roles changed, or authentication was enabled, between the restored
 * state and the next revision. The operator may expect these changes in the result. They have no
 * revision of their own, and the archive knows only a time by which they had been made, which may
 * be much later.
 */
export async function laterAuthWarning(position: RestoredPosition): Promise<string | undefined> {
  const { archive, window, endsInGap, replica } = position;
  const unknown = `users, roles or authentication may have changed after revision ${replica.revision}`;
  const changes = new AuthChanges(replica);
  let { index } = position;
  try {
    for await (const segment of readLog(archive, window.name, index)) {
      const entries = await entriesOf(segment);
      const marks = new Map(segment.header.marks.map((mark) => [mark.index, mark]));
      while (index < segment.header.last) {
        changes.add(replica.effectOf(entries[++index - segment.first]!));
        const mark = marks.get(index);
        if (mark !== undefined && changes.isSettledBy(mark)) return changes.warning();
      }
    }
    if (index < window.bases.at(-1)!.index) throw missingSegment(window.name, index);
  } catch (error) {
    const { message } = asBackupError(error);
    return changes.warning() ?? `${unknown}: ${message}`;
  }
  return changes.warning() ?? (endsInGap ? `${unknown}: the backup has a gap there` : undefined);
}

/**
 * Finds the auth changes that precede the next revision. It uses only the entries' kinds and the
 * marks, and applies nothing.
 */
class AuthChanges {
  readonly #replica: Replica;
  /** The effects of the entries since the last mark. */
  #pending: EntryEffect[] = [];
  readonly #found = new Set<EntryEffect>();
  #byMs: number | undefined;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  add(effect: EntryEffect): void {
    if (effect !== "other") this.#pending.push(effect);
  }

  /**
   * Judges the entries since the previous mark.
   * @returns whether this mark has reached the next revision, so that the search can end
   */
  isSettledBy({ revision, authRevision, timeMs }: Mark): boolean {
    let revisions = revision - this.#replica.revision;
    const isSettled = revisions > 0;
    // It is unknown which entries made the mark's new revisions, since a write may change nothing.
    // The latest possible ones are assumed, so that no earlier auth change is missed.
    while (revisions > 0 && this.#pending.length > 0) {
      if (this.#pending.pop() === "revision") revisions--;
    }
    const usersChanged = authRevision !== this.#replica.authRevision;
    for (const effect of this.#pending) {
      if (effect === "revision" || (effect === "users" && !usersChanged)) continue;
      this.#found.add(effect);
      this.#byMs = timeMs;
    }
    this.#pending = [];
    return isSettled;
  }

  warning(): string | undefined {
    const effects = new Set([...this.#found, ...this.#pending]);
    const changes = [
      ...(effects.has("users") ? ["changes of users, roles or authentication"] : []),
      ...(effects.has("authEnable") ? ["the enabling of authentication"] : []),
    ];
    if (changes.length === 0) return undefined;
    const isDated = this.#byMs !== undefined && this.#pending.length === 0;
    const when = isDated ? `, at ${timeText(this.#byMs!)} or earlier` : "";
    const access = effects.has("authEnable") ? "; the restored cluster will answer anybody" : "";
    return (
      `the result lacks ${changes.join(" and ")}, which came after revision ` +
      `${this.#replica.revision} and before any later one${when}${access}`
    );
  }
}
