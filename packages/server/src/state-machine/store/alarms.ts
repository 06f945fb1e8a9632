import { etcdserverpb } from "@kvorum/api";
import type { MemberId } from "@kvorum/base";
import { type BufferedStore, decodeStored } from "@kvorum/mvcc";

const { AlarmType } = etcdserverpb;
type AlarmMember = etcdserverpb.AlarmMember;

const EMPTY = new Uint8Array(0);
const AUTOMATIC = Uint8Array.of(1);

/**
 * The alarms that members raised, replicated through the Raft log and kept in the bucket "alarm":
 * the key is the encoded AlarmMember. The value, which etcd ignores, is not empty for an automatic
 * alarm: one that only the member's quota has raised, and that the member may end.
 */
export class Alarms {
  #store: BufferedStore | undefined;
  /** type -> member that raised it -> whether it is automatic */
  readonly #raised = new Map<etcdserverpb.AlarmType, Map<MemberId, boolean>>();

  /** Reads all that `store` holds, and writes changes to it from now on. */
  async load(store: BufferedStore): Promise<void> {
    this.#store = store;
    this.#raised.clear();
    for (const [key, value] of await store.entries("alarm")) {
      const alarm = decodeStored("alarm", () => etcdserverpb.AlarmMember.decode(key));
      this.#members(alarm.alarm).set(alarm.memberID, value.length > 0);
    }
  }

  /** Whether any member raised `type`. */
  has(type: etcdserverpb.AlarmType): boolean {
    return (this.#raised.get(type)?.size ?? 0) > 0;
  }

  /** False also if the alarm is not raised. */
  isAutomatic({ alarm, memberID }: AlarmMember): boolean {
    return this.#raised.get(alarm)?.get(memberID) === true;
  }

  /** All alarms of `type`, or of every type for NONE; ordered by type, then member. */
  list(type: etcdserverpb.AlarmType = AlarmType.NONE): AlarmMember[] {
    const types = type === AlarmType.NONE ? [...this.#raised.keys()].sort((a, b) => a - b) : [type];
    return types.flatMap((alarm) =>
      [...(this.#raised.get(alarm)?.keys() ?? [])]
        .sort((a, b) => (a < b ? -1 : 1))
        .map((memberID) => ({ memberID, alarm })),
    );
  }

  /**
   * Raises an alarm; one that is raised already is returned just the same. Once an operator has
   * raised it, before or after the member, it is not automatic.
   */
  activate(alarm: AlarmMember, { isAutomatic = false } = {}): AlarmMember[] {
    if (alarm.alarm === AlarmType.NONE) return [];
    const members = this.#members(alarm.alarm);
    if (!members.has(alarm.memberID) || (this.isAutomatic(alarm) && !isAutomatic)) {
      members.set(alarm.memberID, isAutomatic);
      this.#store?.put("alarm", encode(alarm), isAutomatic ? AUTOMATIC : EMPTY);
    }
    return [alarm];
  }

  /** Disarms an alarm; empty when it was not raised. */
  deactivate(alarm: AlarmMember): AlarmMember[] {
    if (!this.#raised.get(alarm.alarm)?.delete(alarm.memberID)) return [];
    this.#store?.delete("alarm", encode(alarm));
    return [alarm];
  }

  #members(type: etcdserverpb.AlarmType): Map<MemberId, boolean> {
    return this.#raised.getOrInsertComputed(type, () => new Map());
  }
}

function encode(alarm: AlarmMember): Uint8Array {
  return etcdserverpb.AlarmMember.encode(alarm).finish();
}
