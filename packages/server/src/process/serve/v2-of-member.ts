import { etcdserverpb } from "@kvorum/api";
import { hexId, prefixEnd, utf8 } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { Caller } from "../../api/rpc/concurrency/local-client.ts";
import { watchKeys } from "../../api/rpc/concurrency/watch-keys.ts";
import type { V2Access } from "../../api/v2/access.ts";
import type { V2Api } from "../../api/v2/v2-api.ts";
import { readLastJump } from "../../data-dir/revision-jump.ts";
import { NO_METADATA, v2Observer } from "../../operations/diagnostics/v2-calls.ts";
import type { Config } from "../../shared/config/config.ts";
import { createInnerPeer } from "../../shared/http/inner-peer.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { Member } from "../member/member.ts";
import { memoryBudgetsOf, sharedMemoryBytes } from "./memory-budgets.ts";

/** The v2 API on this member; its code is loaded only now. */
export async function openV2(member: Member, config: Config, logger: Logger): Promise<V2Api> {
  if (config.compaction.autoCompaction.mode === "off") {
    logger.warn("tools of the v2 API never compact, and the store grows until its quota", {
      remedy: "start with --auto-compaction-retention=1h",
    });
  }
  const { V2Api } = await import("../../api/v2/v2-api.ts");
  const keysBytesMax = memoryBudgetsOf(sharedMemoryBytes()).v2_keys;
  const access = accessTo(member, config);
  const api = new V2Api({ access, clock: nodeClock, logger, keysBytesMax });
  member.store.auth.onChange(() => api.endWatches());
  return api;
}

const CLUSTER = "/etcdserverpb.Cluster";

/** What the API may ask of this member. */
export function accessTo(member: Member, config: Config): V2Access {
  const own = { metadata: NO_METADATA, peer: createInnerPeer("v2") };
  const { buffered } = member.store;
  // A member serves only after its history's jump, so this stays as it is.
  const parts = { member, config, lastJump: readLastJump(buffered.get.bind(buffered)) };
  const observe = v2Observer(member.requests, (caller) => accessAs(caller, parts), member);
  return { ...accessAs(own, parts), observe };
}

interface AccessParts extends Pick<V2Access, "lastJump"> {
  readonly member: Member;
  readonly config: Config;
}

function accessAs(caller: Caller, { member, config, lastJump }: AccessParts): V2Access {
  const { local, consensus, store } = member;
  const { MemberAddRequest, MemberListRequest, MemberRemoveRequest, MemberUpdateRequest } =
    etcdserverpb;
  const { MemberAddResponse, MemberListResponse } = etcdserverpb;
  const askForMembers = (name: string, request: Uint8Array) =>
    local.ask(caller, `${CLUSTER}/${name}`, request, MemberListResponse);
  return {
    memberId: member.id,
    clusterId: hexId(member.clusterId),
    requestTimeoutMs: config.raft.requestTimeoutMs,
    txnOpsMax: config.limits.txnOpsMax,
    requestBytesMax: config.limits.requestBytesMax,
    lastJump,
    isAudited: config.diagnostics.audit !== undefined,
    capacityOf(prefix) {
      const limited = member.limits?.prefixes.counted() ?? [];
      const rules = limited.filter(({ name }) => prefix.startsWith(name)).map(({ rule }) => rule);
      const least = (unit: "bytes" | "keys") =>
        Math.min(...rules.map((rule) => rule[unit]?.max ?? Infinity));
      const { quotaBytes = Infinity } = config.backend;
      return { bytes: Math.min(quotaBytes, least("bytes")), keys: least("keys") };
    },
    range: (request) => local.range(caller, request),
    txn: (request, waiter, options) =>
      local.txn({ ...caller, ...(waiter && { waiter }), ...options }, request),
    async members(options = { linearizable: false }) {
      const request = MemberListRequest.encode(options).finish();
      return (await askForMembers("MemberList", request)).members;
    },
    async addMember(peerUrls) {
      const add = { peerURLs: [...peerUrls], isLearner: false };
      const request = MemberAddRequest.encode(add).finish();
      const path = `${CLUSTER}/MemberAdd`;
      return (await local.ask(caller, path, request, MemberAddResponse)).member!;
    },
    async removeMember(ID) {
      await askForMembers("MemberRemove", MemberRemoveRequest.encode({ ID }).finish());
    },
    async updateMember(ID, peerUrls) {
      const request = MemberUpdateRequest.encode({ ID, peerURLs: [...peerUrls] }).finish();
      await askForMembers("MemberUpdate", request);
    },
    watchPuts: ({ prefix, startRevision, signal, take }) => {
      const key = utf8(prefix);
      const rangeEnd = prefixEnd(key);
      const filters = [etcdserverpb.WatchCreateRequest_FilterType.NODELETE];
      return watchKeys(store.watchHub, {
        key,
        rangeEnd,
        startRevision,
        filters,
        signal,
        take: ({ events }) => {
          for (const { kv } of events) take(kv!.value);
          return "more";
        },
      });
    },
    standing: () => ({
      leader: consensus.node.leader,
      term: consensus.node.term,
      committedIndex: consensus.node.committedIndex,
      isAuthEnabled: store.auth.isEnabled,
    }),
  };
}
