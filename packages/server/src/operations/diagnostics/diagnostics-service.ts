import { ApiError, apiError, decodeMessage, kvorumpb } from "@kvorum/api";
import type { FastEngine } from "@kvorum/backends";
import {
  bytesToLatin1,
  type Clock,
  latin1ToBytes,
  messageOf,
  prefixEnd,
  rethrowInvariant,
  Semaphore,
} from "@kvorum/base";
import { UsageTally } from "@kvorum/base/keyspace";
import { type Method, Status, type UnaryCall } from "@kvorum/grpc";
import type { KeyRange } from "@kvorum/mvcc";
import { failWith } from "../../api/rpc/call/guard.ts";
import type { Identities } from "../../api/rpc/call/identities.ts";
import { unary } from "../../api/rpc/call/unary.ts";
import { sendBufferOf } from "../../api/rpc/response/read-admission.ts";
import type { Responder } from "../../api/rpc/response/responder.ts";
import type { UsageLimits } from "../../api/rpc/usage-limits/usage-limits.ts";
import type { ReadIndexQueue } from "../../replication/consensus/read-index.ts";
import type { PeerCheck } from "../../replication/link/peer-check.ts";
import { WorkQueue } from "../../shared/admission/work-queue.ts";
import { refuse } from "../../state-machine/auth/auth-applier.ts";
import { type AuthInfo, NOBODY } from "../../state-machine/auth/auth-info.ts";
import type { AuthStore } from "../../state-machine/auth/auth-store.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import { diagnosticsLimits as limits } from "./limits.ts";
import type { RevisionTimes } from "./times/revision-times.ts";
import type { Traffic } from "./traffic/traffic.ts";

export interface DiagnosticsServiceOptions {
  readonly clock: Clock;
  readonly opened: Pick<OpenedStore, "store" | "auth">;
  readonly identities: Identities;
  readonly responder: Responder;
  readonly reads: ReadIndexQueue;
  readonly times: RevisionTimes;
  readonly traffic: Traffic;
  readonly limits?: UsageLimits | undefined;
  readonly engine: Pick<FastEngine, "name" | "settings">;
  readonly peerCheck: Pick<PeerCheck, "report">;
  readonly certificates: (() => kvorumpb.Certificate[]) | undefined;
  /** It gives undefined without --backup-url. */
  readonly backup: () => BackupCalls | undefined;
}

/** What the service asks of the member's backup. */
export interface BackupCalls {
  report(): Promise<kvorumpb.BackupReport>;
  /** Makes this cluster the archive's owner. @throws errors of the target */
  claim(): Promise<Omit<kvorumpb.ClaimBackupResponse, "header">>;
}

interface AskedKeyHistory {
  readonly request: kvorumpb.KeyHistoryRequest;
  readonly query: Parameters<OpenedStore["store"]["keyVersions"]>[0];
  readonly who: AuthInfo;
}

const NO_BYTES = new Uint8Array(0);

const UNKNOWN_TIME = {
  future: "that time is in the future of the member's clock",
  "too-old": "the member's record of times begins later",
  "clock-step": "the member's clock skipped or repeated that time",
  gap: "the member was stopped, cut off or behind at that time",
} as const;

/** kvorumpb.Diagnostics: the calls about stored keys and traffic. Nothing here enters the Raft log. */
export class DiagnosticsService {
  readonly #options: DiagnosticsServiceOptions;
  readonly #scans: Semaphore;
  readonly #selfChecks: Semaphore;
  readonly #keyHistoryQueue: WorkQueue;

  constructor(options: DiagnosticsServiceOptions) {
    this.#options = options;
    this.#scans = new Semaphore("diagnostics", limits.usageScansMax, options.clock);
    this.#selfChecks = new Semaphore("diagnostics", limits.selfChecksMax, options.clock);
    this.#keyHistoryQueue = new WorkQueue("diagnostics", options.clock);
  }

  methods(): [string, Method][] {
    const method = (
      name: string,
      handle: (call: UnaryCall, message: Buffer) => Promise<void>,
    ): [string, Method] => [
      `/kvorumpb.Diagnostics/${name}`,
      unary((call, message) => {
        handle(call, message).catch((error: unknown) => failWith(call, error));
      }),
    ];
    return [
      method("Usage", (call, message) => this.#usage(call, message)),
      method("Traffic", (call, message) => this.#traffic(call, message)),
      method("KeyHistory", (call, message) => this.#keyHistory(call, message)),
      method("RevisionTimes", (call, message) => this.#revisionTimes(call, message)),
      method("RevisionAt", (call, message) => this.#revisionAt(call, message)),
      method("Engine", (call) => this.#engine(call)),
      method("SelfCheck", (call) => this.#selfCheck(call)),
      method("ClaimBackup", (call) => this.#claimBackup(call)),
    ];
  }

  async #engine(call: UnaryCall): Promise<void> {
    const { responder, engine } = this.#options;
    const { name, settings = "" } = engine;
    const body = kvorumpb.EngineResponse.encode({ header: undefined, name, settings });
    call.respond(responder.withHeader(body.finish()));
  }

  async #selfCheck(call: UnaryCall): Promise<void> {
    const { responder, peerCheck, certificates, backup } = this.#options;
    const check = () => Promise.all([peerCheck.report(), backup()?.report()]);
    const [report, ofBackup] = (await this.#selfChecks.run(check, call)) ?? [];
    if (report === undefined || call.cancelled) return;
    const own = { certificates: certificates?.() ?? [], backup: ofBackup };
    const body = { header: undefined, ...report, ...own };
    call.respond(responder.withHeader(kvorumpb.SelfCheckResponse.encode(body).finish()));
  }

  async #claimBackup(call: UnaryCall): Promise<void> {
    const { responder } = this.#options;
    const backup = this.#options.backup();
    if (backup === undefined)
      throw new ApiError(Status.FAILED_PRECONDITION, "this member has no --backup-url");
    const claimed = await backup.claim().catch((error: unknown) => {
      rethrowInvariant(error);
      throw new ApiError(Status.FAILED_PRECONDITION, `the claim has failed: ${messageOf(error)}`);
    });
    const body = kvorumpb.ClaimBackupResponse.encode({ header: undefined, ...claimed });
    call.respond(responder.withHeader(body.finish()));
  }

  /** Needs no quorum: a cluster that is in trouble can still be asked. */
  async #usage(call: UnaryCall, message: Buffer): Promise<void> {
    const { opened, identities, responder } = this.#options;
    const request = decodeMessage(kvorumpb.UsageRequest, message);
    const prefix = bytesToLatin1(request.prefix);
    const depth = inRange("depth", request.depth, Number.MAX_SAFE_INTEGER) || 1;
    const rowsMax = inRange("limit", request.limit, limits.usageRowsMax) || limits.usageRows;
    const caller = await identities.of(call);
    const who = caller ?? NOBODY;
    const { ranges, partial } = readableRanges(opened.auth, who, prefix);
    await this.#scans.run(async () => {
      const { store, auth } = opened;
      const tally = new UsageTally({ prefix, depth, rowsMax });
      const reader = {
        get cancelled() {
          return call.cancelled;
        },
        sharesTurns: true,
      };
      const retained = { retainedTombstones: 0, retainedBytes: 0 };
      const at = await store.visitKeySizes(
        ranges,
        (key, sizes, retainedBytes) => {
          tally.add(key, sizes);
          if (retainedBytes > 0) retained.retainedTombstones++;
          retained.retainedBytes += retainedBytes;
        },
        reader,
      );
      if (call.cancelled) return;
      // Authentication may have been turned on while the scan waited for its turn.
      refuse(auth.anonymousRefusal(caller) ?? auth.staleRefusal(who));
      const compactRevision = Math.max(0, store.compactRevision);
      const facts = { compactRevision, partial, limits: this.#limitsAround(prefix, who) };
      const body = { header: undefined, ...tally.end(), ...retained, ...facts };
      call.respond(responder.withHeader(kvorumpb.UsageResponse.encode(body).finish(), at));
    }, call);
  }

  /** The limits of the prefixes that contain this one or lie in it, if `who` may read them whole. */
  #limitsAround(asked: string, who: AuthInfo): kvorumpb.PrefixLimit[] {
    const { limits, opened } = this.#options;
    return (limits?.prefixes.counted() ?? []).flatMap(({ rule, count }) => {
      const prefix = latin1ToBytes(count.prefix);
      const range = { key: prefix.length > 0 ? prefix : Buffer.of(0), rangeEnd: prefixEnd(prefix) };
      const overlaps = asked.startsWith(count.prefix) || count.prefix.startsWith(asked);
      if (!overlaps || opened.auth.accessRefusal(who, "read", range) !== undefined) return [];
      return (["bytes", "keys"] as const).flatMap((unit) =>
        rule[unit] === undefined ? [] : [{ prefix, unit, max: rule[unit].max, used: count[unit] }],
      );
    });
  }

  /** Needs no quorum either. The call rules have checked for the root role. */
  async #traffic(call: UnaryCall, message: Buffer): Promise<void> {
    const { traffic, responder } = this.#options;
    const { limit } = decodeMessage(kvorumpb.TrafficRequest, message);
    const report = await traffic.report(inRange("limit", limit, Number.MAX_SAFE_INTEGER));
    const slowed = this.#options.limits?.clients.slowed().slice(0, limits.slowedRowsMax) ?? [];
    const body = kvorumpb.TrafficResponse.encode({ header: undefined, ...report, slowed });
    call.respond(responder.withHeader(body.finish()));
  }

  async #keyHistory(call: UnaryCall, message: Buffer): Promise<void> {
    const { identities, reads } = this.#options;
    // The message is only borrowed.
    const request = decodeMessage(kvorumpb.KeyHistoryRequest, Buffer.from(message));
    if (request.key.length === 0) throw apiError("emptyKey");
    const { MAX_SAFE_INTEGER } = Number;
    const query = {
      key: bytesToLatin1(request.key),
      before: inRange("before_revision", request.beforeRevision, MAX_SAFE_INTEGER) || Infinity,
      versionsMax: inRange("limit", request.limit, limits.versionsMax) || limits.versions,
      bytesMax: limits.versionsBytesMax,
    };
    if (!request.serializable) {
      await new Promise<void>((ready, failed) => reads.wait({ ready, failed }));
    }
    const who = (await identities.of(call)) ?? NOBODY;
    // A page may have megabytes, so it waits for a slot and for space in the send buffer.
    const respond = () => this.#respondToKeyHistory(call, { request, query, who });
    await this.#keyHistoryQueue.run(call, respond, sendBufferOf(call));
  }

  async #respondToKeyHistory(
    call: UnaryCall,
    { request, query, who }: AskedKeyHistory,
  ): Promise<void> {
    const { opened, responder, times } = this.#options;
    const { store, auth } = opened;
    refuse(auth.accessRefusal(who, "read", { key: request.key, rangeEnd: NO_BYTES }));
    const { currentRevision, compactRevision } = store;
    const { versions, more } = await store.keyVersions(query, call);
    if (call.cancelled) return;
    refuse(auth.staleRefusal(who));
    const body = kvorumpb.KeyHistoryResponse.encode({
      header: undefined,
      versions: versions.map((version) => ({
        ...version,
        timeMs: times.timeOf(version.revision) ?? 0,
        valueBytes: version.value.length,
        value: request.withValues ? version.value : NO_BYTES,
      })),
      more,
      compactRevision: Math.max(0, compactRevision),
    });
    call.respond(responder.withHeader(body.finish(), currentRevision));
  }

  async #revisionTimes(call: UnaryCall, message: Buffer): Promise<void> {
    const { responder, times } = this.#options;
    const { revisions } = decodeMessage(kvorumpb.RevisionTimesRequest, message);
    inRange("the number of revisions", revisions.length, limits.versionsMax);
    const timesMs = revisions.map((revision) => BigInt(times.timeOf(Number(revision)) ?? 0));
    const body = kvorumpb.RevisionTimesResponse.encode({ header: undefined, timesMs });
    call.respond(responder.withHeader(body.finish()));
  }

  async #revisionAt(call: UnaryCall, message: Buffer): Promise<void> {
    const { responder, times, clock } = this.#options;
    const { timeMs, agoMs } = decodeMessage(kvorumpb.RevisionAtRequest, message);
    const nowMs = Math.floor(clock.wallMs());
    const found = times.revisionAt(agoMs === 0 ? timeMs : nowMs - agoMs);
    if (found.kind === "unknown")
      throw new ApiError(Status.OUT_OF_RANGE, UNKNOWN_TIME[found.reason]);
    const { revision, clockStepMs } = found;
    const body = { revision, timeMs: times.timeOf(revision) ?? 0, nowMs, clockStepMs };
    const encoded = kvorumpb.RevisionAtResponse.encode({ header: undefined, ...body });
    call.respond(responder.withHeader(encoded.finish()));
  }
}

/** @throws ApiError unless `value` is from 0 to `max` */
function inRange(name: string, value: number, max: number): number {
  if (value >= 0 && value <= max) return value;
  throw new ApiError(Status.INVALID_ARGUMENT, `${name} is ${value}, but must be from 0 to ${max}`);
}

/**
 * The keys under a prefix that `who` may read, in order. `partial` depends only on permissions, so
 * it doesn't tell whether other keys exist.
 * @param prefix a latin1 string
 * @throws ApiError if `who` may read none of them
 */
function readableRanges(
  auth: AuthStore,
  who: AuthInfo,
  prefix: string,
): { readonly ranges: readonly KeyRange[]; readonly partial: boolean } {
  // No key is empty, and a permission for all keys begins at "\0".
  const start = prefix || "\0";
  const rangeEnd = prefixEnd(latin1ToBytes(prefix));
  const end = bytesToLatin1(rangeEnd) === "\0" ? undefined : bytesToLatin1(rangeEnd);
  const refusal = auth.accessRefusal(who, "read", { key: latin1ToBytes(start), rangeEnd });
  if (refusal !== "permissionDenied") {
    refuse(refusal);
    return { ranges: [{ start, end }], partial: false };
  }
  const ranges = auth
    .grantedIntervals(who, "read")
    .map((granted) => {
      const from = bytesToLatin1(granted.start);
      const to = granted.end && bytesToLatin1(granted.end);
      const isShorter = to !== undefined && (end === undefined || to < end);
      // biome-ignore lint/complexity/useMathMinMax: these are strings
      return { start: from > start ? from : start, end: isShorter ? to : end };
    })
    .filter((range) => range.end === undefined || range.start < range.end);
  if (ranges.length === 0) throw apiError("permissionDenied");
  return { ranges, partial: true };
}
