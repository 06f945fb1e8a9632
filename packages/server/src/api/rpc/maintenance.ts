import { ApiError, apiError, decodeMessage, etcdserverpb, ProposalField } from "@kvorum/api";
import { BackendError } from "@kvorum/backends";
import { assert, type MemberId, messageOf, rethrowInvariant, type Semaphore } from "@kvorum/base";
import { type Method, Status, type StreamCall, type UnaryCall } from "@kvorum/grpc";
import { isLoss } from "@kvorum/mvcc";
import type { Proposer } from "../../replication/consensus/proposals/proposer.ts";
import type { ReadIndexQueue } from "../../replication/consensus/read-index.ts";
import type { Downgrades } from "../../replication/membership/downgrades.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import { onRequest } from "./call/on-request.ts";
import { ownerOfCall } from "./call/owner-of-call.ts";
import { unary } from "./call/unary.ts";
import { fail, type Responder } from "./response/responder.ts";
import { type SnapshotSource, sendSnapshot } from "./snapshot.ts";
import type { SnapshotSlots } from "./snapshot-slots.ts";

const {
  AlarmRequest,
  AlarmResponse,
  DefragmentResponse,
  DowngradeRequest,
  DowngradeRequest_DowngradeAction: DowngradeAction,
  DowngradeResponse,
  HashKVRequest,
  HashKVResponse,
  HashResponse,
  MoveLeaderRequest,
  StatusResponse,
} = etcdserverpb;

/** What Status reports beside the header. */
export type StatusFacts = Omit<etcdserverpb.StatusResponse, "header">;

export interface MaintenanceServiceOptions {
  readonly memberId: MemberId;
  readonly opened: OpenedStore;
  readonly proposer: Proposer;
  readonly reads: Pick<ReadIndexQueue, "wait">;
  readonly responder: Responder;
  readonly status: () => StatusFacts;
  readonly defragment: () => Promise<void>;
  /** @throws ApiError notLeader | badLeaderTransferee | timeoutLeaderTransfer */
  readonly moveLeader: (target: MemberId) => Promise<void>;
  readonly downgrades: Downgrades;
  readonly snapshots: SnapshotSource;
  readonly snapshotSlots: SnapshotSlots;
  /** Each hash in progress holds a view of the store and its buffers. */
  readonly hashSlots: Semaphore;
  readonly logger: Logger;
}

/** etcdserverpb.Maintenance */
export class MaintenanceService {
  readonly #options: MaintenanceServiceOptions;

  constructor(options: MaintenanceServiceOptions) {
    this.#options = options;
  }

  methods(): [string, Method][] {
    return [
      ["/etcdserverpb.Maintenance/Alarm", unary((call, message) => this.#alarm(call, message))],
      ["/etcdserverpb.Maintenance/Status", unary((call) => this.#status(call))],
      ["/etcdserverpb.Maintenance/Defragment", unary((call) => this.#defragment(call))],
      ["/etcdserverpb.Maintenance/Hash", unary((call) => this.#hash(call))],
      ["/etcdserverpb.Maintenance/HashKV", unary((call, message) => this.#hashKv(call, message))],
      [
        "/etcdserverpb.Maintenance/MoveLeader",
        unary((call, message) => this.#moveLeader(call, message)),
      ],
      [
        "/etcdserverpb.Maintenance/Downgrade",
        unary((call, message) => this.#downgrade(call, message)),
      ],
      [
        "/etcdserverpb.Maintenance/Snapshot",
        { kind: "stream", open: (call) => this.#snapshot(call) },
      ],
    ];
  }

  #alarm(call: UnaryCall, message: Buffer): void {
    // Re-encoded, so that no bytes after an end-group tag get into the entry.
    const request = AlarmRequest.encode(decodeMessage(AlarmRequest, message)).finish();
    const { proposer, responder } = this.#options;
    const owner = ownerOfCall(call, {
      applied(response) {
        assert(response.kind === "alarm", `an alarm got a response of kind ${response.kind}`);
        const body = { header: undefined, alarms: [...response.alarms] };
        call.respond(responder.withHeader(AlarmResponse.encode(body).finish()));
      },
    });
    proposer.propose(ProposalField.alarm, request, owner);
  }

  #status(call: UnaryCall): void {
    const body = StatusResponse.encode({ header: undefined, ...this.#options.status() }).finish();
    call.respond(this.#options.responder.withHeader(body));
  }

  #defragment(call: UnaryCall): void {
    this.#options.defragment().then(
      () => call.respond(DefragmentResponse.encode({ header: undefined }).finish()),
      (error: unknown) => this.#failLate(call, error),
    );
  }

  #hash(call: UnaryCall): void {
    this.#options.hashSlots
      .run(() => this.#options.opened.store.hash(call), call)
      .then(
        (found) => {
          if (found === undefined) return;
          const { hash, revision } = found;
          const body = HashResponse.encode({ header: undefined, hash }).finish();
          call.respond(this.#options.responder.withHeader(body, revision));
        },
        (error: unknown) => this.#failLate(call, error),
      );
  }

  #hashKv(call: UnaryCall, message: Buffer): void {
    const { revision } = decodeMessage(HashKVRequest, message);
    this.#options.hashSlots
      .run(() => this.#options.opened.store.hashKv(revision, call), call)
      .then(
        (found) => {
          if (found === undefined) return;
          const body = HashKVResponse.encode({
            header: undefined,
            hash: found.hash,
            compactRevision: found.compactRevision,
            hashRevision: found.hashRevision,
          }).finish();
          call.respond(this.#options.responder.withHeader(body, found.currentRevision));
        },
        (error: unknown) => this.#failLate(call, error),
      );
  }

  /** The response has no header, as in etcd. */
  #moveLeader(call: UnaryCall, message: Buffer): void {
    const { targetID } = decodeMessage(MoveLeaderRequest, message);
    this.#options.moveLeader(targetID).then(
      () => call.respond(new Uint8Array(0)),
      (error: unknown) => this.#failLate(call, error),
    );
  }

  #downgrade(call: UnaryCall, message: Buffer): void {
    this.#changeVersion(decodeMessage(DowngradeRequest, message)).then(
      (version) => {
        const body = DowngradeResponse.encode({ header: undefined, version }).finish();
        call.respond(this.#options.responder.withHeader(body));
      },
      (error: unknown) => this.#failLate(call, error),
    );
  }

  /** Resolves to the cluster version. @throws ApiError */
  async #changeVersion(request: etcdserverpb.DowngradeRequest): Promise<string> {
    const { downgrades } = this.#options;
    switch (request.action) {
      case DowngradeAction.VALIDATE:
        return downgrades.validate(request.version);
      case DowngradeAction.ENABLE:
        return downgrades.enable(request.version);
      case DowngradeAction.CANCEL:
        return downgrades.cancel();
      default:
        throw apiError("unknownMethod");
    }
  }

  #snapshot(call: StreamCall): void {
    onRequest(call, () => {
      const { snapshots, snapshotSlots } = this.#options;
      const source: SnapshotSource = {
        openSnapshot: () => this.#catchUp(call).then(() => snapshots.openSnapshot()),
        storageVersion: () => snapshots.storageVersion(),
      };
      snapshotSlots
        .run(call, (onWait) => sendSnapshot(call, source, onWait))
        .catch((error: unknown) => this.#failLate(call, error));
    });
  }

  /**
   * Waits until the store has every acknowledged write, for as long as the member makes progress.
   * If it can't catch up, only a call that demands a leader fails: recovery tools use etcdctl to
   * save the last member of a lost cluster.
   */
  async #catchUp(call: StreamCall): Promise<void> {
    const { reads, status, logger } = this.#options;
    let failure = apiError("noLeader");
    for (let triedAt = -1; !call.cancelled;) {
      const { leader, raftAppliedIndex } = status();
      if (leader === 0n || raftAppliedIndex === triedAt) break;
      triedAt = raftAppliedIndex;
      const error = await new Promise<ApiError | undefined>((settle) =>
        reads.wait({ ready: () => settle(undefined), failed: settle }),
      );
      if (error === undefined) return;
      failure = error;
    }
    if (call.cancelled || call.metadata.get("hasleader") === "true") throw failure;
    logger.warn("sending a snapshot that may lack the latest writes", { error: failure.message });
  }

  /** Fails a call with an error from background work. Engine errors are passed on to the client. */
  #failLate(call: UnaryCall | StreamCall, error: unknown): void {
    rethrowInvariant(error);
    if (error instanceof BackendError && error.code === "CLOSED") {
      const text = "the member has taken over its leader's snapshot, or stops: try again";
      fail(call, new ApiError(Status.UNAVAILABLE, text, { cause: error }));
      return;
    }
    if (error instanceof BackendError || isLoss(error)) {
      this.#options.logger.warn("the engine failed in a call of maintenance", {
        error: error.message,
      });
    }
    const isKnown = error instanceof ApiError;
    fail(call, isKnown ? error : new ApiError(Status.UNKNOWN, messageOf(error), { cause: error }));
  }
}
