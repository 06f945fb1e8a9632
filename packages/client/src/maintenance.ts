import { etcdserverpb } from "@kvorum/api";
import type { CallOptions, EndpointCallOptions } from "./client-options.ts";
import {
  type AlarmMember,
  type AlarmResponse,
  type DefragmentResponse,
  type DowngradeResponse,
  type HashKvResponse,
  type MoveLeaderResponse,
  type Received,
  received,
  type StatusResponse,
} from "./responses.ts";
import { Deadline } from "./retry/deadline.ts";
import { method } from "./transport/method.ts";
import type { Transport } from "./transport/transport.ts";

const { MaintenanceDefinition, AlarmRequest_AlarmAction } = etcdserverpb;
const { DowngradeRequest_DowngradeAction: DowngradeAction } = etcdserverpb;
const { methods } = MaintenanceDefinition;
const ALARM = method(MaintenanceDefinition, methods.alarm);
const STATUS = method(MaintenanceDefinition, methods.status);
const DEFRAGMENT = method(MaintenanceDefinition, methods.defragment);
const HASH_KV = method(MaintenanceDefinition, methods.hashKV);
const SNAPSHOT = method(MaintenanceDefinition, methods.snapshot);
const MOVE_LEADER = method(MaintenanceDefinition, methods.moveLeader);
const DOWNGRADE = method(MaintenanceDefinition, methods.downgrade);
const DOWNGRADE_ACTIONS = {
  validate: DowngradeAction.VALIDATE,
  enable: DowngradeAction.ENABLE,
  cancel: DowngradeAction.CANCEL,
} as const;

/** One chunk of a snapshot. */
export type SnapshotChunk = Received<Omit<etcdserverpb.SnapshotResponse, "header">>;

export interface SnapshotOptions extends EndpointCallOptions {
  /** Also takes the store of a member that has no leader, which may lack acknowledged writes. */
  readonly acceptStale?: boolean | undefined;
}

/**
 * Maintenance operations. For a call that concerns one member, pass that member's endpoint. Calls
 * fail with ClientError. The counterpart of clientv3's Maintenance.
 */
export class Maintenance {
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport) {
    this.#transport = transport;
  }

  /** The state of the member at `options.endpoint`. */
  async status(options: EndpointCallOptions = {}): Promise<StatusResponse> {
    return received(await this.#transport.unary(STATUS, {}, "read", options));
  }

  async alarmList(options: CallOptions = {}): Promise<AlarmResponse> {
    const request = { action: AlarmRequest_AlarmAction.GET, ...NO_ALARM };
    return received(await this.#transport.unary(ALARM, request, "read", options));
  }

  /** Disarms `alarm`. Without one, disarms all active alarms and returns an empty header. */
  async alarmDisarm(alarm: AlarmMember = NO_ALARM, options: CallOptions = {}) {
    if (alarm.memberID !== 0n || alarm.alarm !== etcdserverpb.AlarmType.NONE) {
      return this.#disarm(alarm, options);
    }
    const deadline = new Deadline(options);
    const raised = await this.alarmList(deadline.options);
    const header = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };
    const disarmed: AlarmResponse = { header, alarms: [] };
    for (const one of raised.alarms) {
      disarmed.alarms.push(...(await this.#disarm(one, deadline.options)).alarms);
    }
    return disarmed;
  }

  /** Returns the unused space of the member at `options.endpoint` to the file system. */
  async defragment(options: EndpointCallOptions = {}): Promise<DefragmentResponse> {
    return received(await this.#transport.unary(DEFRAGMENT, {}, "write", options));
  }

  /** Hashes the revisions of the member at `options.endpoint`, up to `revision` (0: the latest). */
  async hashKv(revision: number, options: EndpointCallOptions = {}): Promise<HashKvResponse> {
    return received(await this.#transport.unary(HASH_KV, { revision }, "read", options));
  }

  /**
   * Streams the member's whole store as an etcd db file, followed by its SHA-256. The server waits
   * for a slow reader, so a snapshot of any size streams in constant memory. A member that is cut
   * off from its leader refuses with "UNAVAILABLE", unless `acceptStale` is set.
   */
  snapshot(options: SnapshotOptions = {}): AsyncGenerator<SnapshotChunk, void, undefined> {
    const chunks = this.#transport.responses(SNAPSHOT, {}, { ...options });
    return chunks as AsyncGenerator<SnapshotChunk, void, undefined>;
  }

  /** Transfers leadership to `target`. The request must go to the current leader's endpoint. */
  async moveLeader(target: bigint, options: EndpointCallOptions = {}): Promise<MoveLeaderResponse> {
    const request = { targetID: target };
    return received(await this.#transport.unary(MOVE_LEADER, request, "write", options));
  }

  /**
   * Validates, enables or cancels a downgrade of the cluster to `version`, such as "3.6". For
   * "cancel", pass "" as the version.
   */
  async downgrade(
    action: keyof typeof DOWNGRADE_ACTIONS,
    version: string,
    options: CallOptions = {},
  ): Promise<DowngradeResponse> {
    const request = { action: DOWNGRADE_ACTIONS[action], version };
    const safety = action === "validate" ? "read" : "write";
    return received(await this.#transport.unary(DOWNGRADE, request, safety, options));
  }

  async #disarm(alarm: AlarmMember, options: CallOptions): Promise<AlarmResponse> {
    const request = { action: AlarmRequest_AlarmAction.DEACTIVATE, ...alarm };
    return received(await this.#transport.unary(ALARM, request, "write", options));
  }
}

const NO_ALARM: AlarmMember = { memberID: 0n, alarm: etcdserverpb.AlarmType.NONE };
