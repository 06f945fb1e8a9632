import { type ApiError, apiError, etcdserverpb } from "@kvorum/api";
import { withoutRemedy } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { etcdVersion } from "../../shared/config/version.ts";
import { processDebugVars } from "../../shared/http/debug-vars.ts";
import type { NodeHealth } from "../../shared/http/node-health.ts";
import type { Phase } from "../../shared/observe/phase.ts";
import { openFilesLimit } from "../../shared/observe/process-metrics.ts";
import { publicReason } from "../../shared/observe/repair-metrics.ts";
import type { Member } from "../member/member.ts";
import { alarmName } from "../member/member-status.ts";

const PROBE: etcdserverpb.RangeRequest = {
  ...etcdserverpb.RangeRequest.decode(new Uint8Array(0)),
  key: Buffer.from("health"),
};

/** What the HTTP handlers ask, provided by a member. */
export function healthOf(
  member: Member,
  options: { readonly commandLine: readonly string[]; readonly metricsText: () => Promise<string> },
): NodeHealth {
  const { consensus, store: opened, cluster, phase } = member;
  const { node, reads } = consensus;
  return {
    alarms: () => opened.alarms.list().map(({ alarm }) => alarmName(alarm)),
    hasLeader: () => node.leader !== 0n,
    isLearner: () => node.isLearner,
    fence: () => phase.fence,
    serializableRead: async () => {
      await opened.store.range(PROBE);
    },
    linearizableRead: (timeoutMs) =>
      new Promise((resolve, reject) => {
        if (!phase.isServing) throw new Error(phase.reason);
        const timer = nodeClock.after(timeoutMs, () => reject(apiError("timeout")));
        reads.wait({
          ready() {
            timer.clear();
            resolve();
          },
          failed(error: ApiError) {
            timer.clear();
            reject(error);
          },
        });
      }),
    storeRemarks: () => storeRemarksOf(member),
    versions: () => ({
      server: etcdVersion,
      cluster: cluster.version === "" ? undefined : cluster.version,
      storage: member.maintenance.storageVersion() || undefined,
    }),
    metricsText: options.metricsText,
    debugVars: () => ({
      ...processDebugVars(options.commandLine, { fileDescriptorLimit: openFilesLimit() }),
      "raft.status": raftStatus(member),
    }),
  };
}

/**
 * What the endpoints report before a member is open: alive, so that a liveness probe does not kill
 * the process, but not ready.
 */
export function healthWhileStarting(phase: Phase, metricsText: () => Promise<string>): NodeHealth {
  return {
    alarms: () => [],
    hasLeader: () => false,
    isLearner: () => false,
    serializableRead: async () => {},
    linearizableRead: () => Promise.reject(new Error(phase.reason)),
    versions: () => ({ server: etcdVersion, cluster: undefined, storage: undefined }),
    metricsText,
    debugVars: () => ({}),
  };
}

function storeRemarksOf({ corruption, repairs }: Member) {
  const last = repairs.at(-1);
  // An edited history may hold a time that no date has, for which `toJSON` doesn't throw.
  const when = last && new Date(last.timeMs).toJSON();
  return {
    corruption:
      corruption && `store corrupt, serving on: ${publicReason(withoutRemedy(corruption))}`,
    repair: last && `store repaired at ${when} from ${last.source}: ${publicReason(last.reason)}`,
  };
}

/** The status of the core in the form of etcd's raft library. */
function raftStatus(member: Member): Readonly<Record<string, unknown>> {
  const status = member.consensus.node.status();
  const hex = (id: bigint) => id.toString(16);
  const roles = {
    follower: "StateFollower",
    "pre-candidate": "StatePreCandidate",
    candidate: "StateCandidate",
    leader: "StateLeader",
  };
  const progress = [...status.progress].map(([id, { match, next, state }]) => [
    hex(id),
    { match, next, state: `Progress${state.charAt(0).toUpperCase()}${state.slice(1)}` },
  ]);
  return {
    id: hex(status.id),
    term: status.hardState.term,
    vote: hex(status.hardState.vote),
    commit: status.hardState.commit,
    lead: hex(status.softState.leader),
    raftState: roles[status.softState.role],
    applied: status.applied,
    progress: Object.fromEntries(progress),
    leadtransferee: hex(status.leadTransferee),
  };
}
