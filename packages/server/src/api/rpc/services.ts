import { type HeaderEncoder, limits } from "@kvorum/api";
import { type MemberId, Semaphore, type Term } from "@kvorum/base";
import { GrpcServer, type Method, transportLimits } from "@kvorum/grpc";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import type { ProposalIds } from "../../replication/consensus/proposals/proposal-ids.ts";
import type { LeaseAuthority } from "../../replication/lease/lease-authority.ts";
import type { Downgrades } from "../../replication/membership/downgrades.ts";
import type { Membership } from "../../replication/membership/membership.ts";
import { ClientMemory } from "../../shared/admission/client-memory.ts";
import { WorkQueue } from "../../shared/admission/work-queue.ts";
import type { Passwords } from "../../state-machine/auth/passwords.ts";
import { RequestRefusals } from "../../state-machine/auth/request-refusals.ts";
import type { Quota } from "../../state-machine/quota.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import { JsonGateway } from "../gateway/json-gateway.ts";
import { gatewayLimitsOf } from "../gateway/limits.ts";
import { InProcessServer } from "../in-process/in-process-server.ts";
import type { ApiOptions, MemoryLimits } from "./api-options.ts";
import { AuthService } from "./auth.ts";
import type { CallHook } from "./call/call-hook.ts";
import { CallLimits } from "./call/call-limits.ts";
import { CallMetrics } from "./call/call-metrics.ts";
import { applyCallRules } from "./call/call-rules.ts";
import { ClientShares } from "./call/client-shares.ts";
import { type GuardOptions, guardMethods } from "./call/guard.ts";
import { Identities } from "./call/identities.ts";
import type { OpenStreams } from "./call/open-streams.ts";
import { ClusterService } from "./cluster.ts";
import { ElectionService } from "./concurrency/election.ts";
import { LocalClient } from "./concurrency/local-client.ts";
import { LockService } from "./concurrency/lock.ts";
import { healthMethods } from "./health.ts";
import { KvService, type KvServiceOptions } from "./kv/kv.ts";
import { LeaseService } from "./lease/lease.ts";
import { MaintenanceService, type StatusFacts } from "./maintenance.ts";
import { Responder } from "./response/responder.ts";
import type { SnapshotSource } from "./snapshot.ts";
import { SnapshotSlots } from "./snapshot-slots.ts";
import { LimitedProposer } from "./usage-limits/limited-proposer.ts";
import { UsageLimits } from "./usage-limits/usage-limits.ts";
import { WatchService } from "./watch/watch.ts";
import type { WatchHistory } from "./watch/watch-history.ts";

export interface ServicesOptions {
  readonly member: ApiOptions;
  readonly memberId: MemberId;
  readonly opened: OpenedStore;
  readonly membership: Membership;
  readonly downgrades: Downgrades;
  readonly consensus: Consensus;
  readonly ids: ProposalIds;
  readonly leases: LeaseAuthority;
  readonly quota: Quota;
  readonly header: HeaderEncoder;
  /** Term of the last applied entry. */
  readonly term: () => Term;
  readonly history: WatchHistory;
  readonly status: () => StatusFacts;
  readonly defragment: () => Promise<void>;
  readonly moveLeader: (target: MemberId) => Promise<void>;
  readonly snapshots: SnapshotSource;
  readonly onQuotaExceeded: (refuse: () => void) => void;
  readonly hook: CallHook;
  readonly openStreams: OpenStreams;
  readonly passwords: Passwords;
  readonly checkAuthEnable: () => Promise<void>;
  /** The methods of kvorumpb.Diagnostics, which is built on this layer. */
  readonly diagnostics: (parts: {
    readonly identities: Identities;
    readonly responder: Responder;
    readonly limits: UsageLimits | undefined;
  }) => [string, Method][];
}

export interface WiredServices {
  readonly grpc: GrpcServer;
  readonly gateway: JsonGateway;
  readonly inProcess: InProcessServer;
  /** Calls the same methods without the guard, for services that are built on them. */
  readonly local: LocalClient;
  readonly shares: ClientShares;
  /** Undefined without --limits-file. */
  readonly limits: UsageLimits | undefined;
}

const NO_LIMITS: MemoryLimits = {
  listItemsMax: Number.POSITIVE_INFINITY,
  largeJobsMax: Number.POSITIVE_INFINITY,
  authBytesMax: Number.POSITIVE_INFINITY,
};

/** Builds all of a member's services, behind the guard. */
export function wireServices(options: ServicesOptions): WiredServices {
  const { member, opened, consensus, ids, hook } = options;
  const { proposer, reads } = consensus;
  const readQueue = new WorkQueue("reads", member.clock);
  const responder = new Responder({
    clock: member.clock,
    timeBudget: { soon: (callback) => opened.store.timeBudget.soon(callback) },
    readQueue,
    header: options.header,
    term: options.term,
    revision: () => opened.store.currentRevision,
  });
  const { auth } = opened;
  const identities = new Identities({
    auth,
    logger: member.logger,
    takesCommonNames: member.auth?.takesCommonNames ?? false,
  });
  auth.onChange(() => options.openStreams.deny((call) => !identities.recheck(call)));
  const { listItemsMax, authBytesMax } = member.memoryLimits ?? NO_LIMITS;
  const memory = member.clientMemory ?? new ClientMemory(Number.POSITIVE_INFINITY, member);
  const callLimits = new CallLimits(listItemsMax, memory, hook);
  const admission = wireAdmission(options, { memory, identities });
  const { shares } = admission;
  const services = [
    ...keyServices(options, { identities, responder, readQueue, callLimits }, admission),
    new WatchService({
      auth,
      identities,
      reads,
      hub: opened.watchHub,
      history: options.history,
      shares,
      fragmentBytes: member.requestBytesMax + limits.grpcOverheadBytes,
      progressIntervalMs: member.watchProgressIntervalMs,
      prng: member.prng,
      clock: member.clock,
    }),
    new ClusterService({ membership: options.membership, reads, responder, auth, identities }),
    maintenanceService(options, responder),
    new AuthService({
      auth,
      identities,
      proposer,
      ids,
      reads,
      responder,
      logger: member.logger,
      passwords: options.passwords,
      checkEnable: options.checkAuthEnable,
      recordsBytesMax: authBytesMax,
    }),
  ];
  const methods = applyCallRules(
    services
      .flatMap((service) => service.methods())
      .concat(options.diagnostics({ identities, responder, limits: admission.limits })),
    { auth, identities, reads, hasLeader: () => consensus.node.leader !== 0n },
  );
  const local = new LocalClient({ methods: new Map(methods), clock: member.clock, hook });
  const guarded = { limits: callLimits, rates: admission.limits?.rates };
  return { ...serve([...methods, ...healthMethods()], options, guarded), ...admission, local };
}

type Admission = Pick<WiredServices, "shares" | "limits">;

/** The counts of what each client holds, and the limits of --limits-file. */
function wireAdmission(
  { member, opened, hook, consensus }: ServicesOptions,
  { memory, identities }: { readonly memory: ClientMemory; readonly identities: Identities },
): Admission {
  const file = member.limitsFile;
  const limits =
    file &&
    new UsageLimits({
      ...member,
      file,
      opened,
      hook,
      identities,
      reads: consensus.reads,
      holdersOf: (kind) => shares.holdersOf(kind),
    });
  const shares: ClientShares = new ClientShares({
    clock: member.clock,
    memory,
    opened,
    hook,
    limits: limits?.clients,
  });
  return { shares, limits };
}

function maintenanceService(options: ServicesOptions, responder: Responder): MaintenanceService {
  const { member, opened, consensus } = options;
  const { proposer, reads } = consensus;
  const { largeJobsMax } = member.memoryLimits ?? NO_LIMITS;
  return new MaintenanceService({
    memberId: options.memberId,
    opened,
    proposer,
    reads,
    responder,
    status: options.status,
    defragment: options.defragment,
    moveLeader: options.moveLeader,
    downgrades: options.downgrades,
    snapshots: options.snapshots,
    snapshotSlots: new SnapshotSlots(largeJobsMax, member.clock),
    hashSlots: new Semaphore("hashes", largeJobsMax, member.clock),
    logger: member.logger,
  });
}

/** KV, Lease, and the services built on them. */
function keyServices(
  options: ServicesOptions,
  {
    identities,
    responder,
    readQueue,
    callLimits,
  }: Pick<KvServiceOptions, "identities" | "responder" | "readQueue" | "callLimits">,
  { shares, limits: usageLimits }: Admission,
): readonly [KvService, LeaseService, LockService, ElectionService] {
  const { member, opened, consensus, ids, quota, onQuotaExceeded } = options;
  const { proposer, reads } = consensus;
  const refusals = new RequestRefusals(opened.auth, () => opened.lessor);
  const kv = new KvService({
    clock: member.clock,
    readQueue,
    identities,
    refusals,
    opened,
    proposer,
    limitedProposer:
      usageLimits &&
      new LimitedProposer({ limits: usageLimits.prefixes, proposer, reads, refusals }),
    reads,
    quota,
    responder,
    onQuotaExceeded,
    callLimits,
    txnOpsMax: member.txnOpsMax,
    requestBytesMax: member.requestBytesMax,
  });
  const lease = new LeaseService({
    clock: member.clock,
    readQueue,
    permissionCheckQueue: new WorkQueue("permission_checks", member.clock),
    opened,
    identities,
    refusals,
    authority: options.leases,
    limits: member.memoryLimits ?? NO_LIMITS,
    shares,
    proposer,
    ids,
    quota,
    responder,
    onQuotaExceeded,
  });
  return [kv, lease, ...recipeServices([kv, lease], identities, options)];
}

/** Guards the methods and serves them over gRPC, the JSON gateway, and within the process. */
function serve(
  methods: Iterable<[string, Method]>,
  { member, consensus, openStreams, hook }: ServicesOptions,
  guard: Pick<GuardOptions, "limits" | "rates">,
): Pick<WiredServices, "grpc" | "gateway" | "inProcess"> {
  const { clock, logger, metrics } = member;
  const guarded = guardMethods(methods, {
    clock,
    hook,
    ...guard,
    calls: new CallMetrics({ metrics }),
    standing: {
      isLearner: () => consensus.node.isLearner,
      hasLeader: () => consensus.node.leader !== 0n,
      fence: () => member.phase.fence,
      openStreams,
    },
  });
  const messageBytesMax = member.requestBytesMax + limits.grpcOverheadBytes;
  const transport = { ...transportLimits, ...member.transportLimits };
  const gateway = new JsonGateway({
    methods: guarded,
    clock,
    messageBytesMax,
    limits: gatewayLimitsOf(transport, (member.memoryLimits ?? NO_LIMITS).listItemsMax),
  });
  const grpc = new GrpcServer({
    methods: guarded,
    clock,
    maxReceiveMessageBytes: messageBytesMax,
    concurrentStreamsMax: member.concurrentStreamsMax,
    keepalive: member.keepalive,
    limits: transport,
    onRequestsSpent: ({ address = "@", bytes }) => {
      const fields = { "largest-client": address, "largest-client-bytes": bytes };
      logger.warn("open requests have used up their part of the memory", fields);
    },
    onError: (peer, error) => {
      const fields = { remote: peer.address, error: error.message };
      if (error.isOfLimit) logger.warn("closed a client's connection at a limit", fields);
      else logger.debug("a client broke the protocol", fields);
    },
  });
  const inProcess = new InProcessServer({
    methods: guarded,
    clock,
    messageBytesMax,
    limits: transport,
  });
  return { grpc, gateway, inProcess };
}

/** Locks and elections, which are made of requests to KV and Lease. */
function recipeServices(
  used: readonly [KvService, LeaseService],
  identities: Identities,
  { member, opened, openStreams, hook }: ServicesOptions,
): [LockService, ElectionService] {
  const client = new LocalClient({
    methods: new Map(used.flatMap((service) => service.methods())),
    clock: member.clock,
    hook,
  });
  const options = { client, hub: opened.watchHub, openStreams };
  return [
    new LockService(options),
    new ElectionService({ ...options, identities, auth: opened.auth }),
  ];
}
