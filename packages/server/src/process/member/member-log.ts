import type { DecodedProposal } from "@kvorum/api";
import { type ClusterId, goDuration, hexId, type LogIndex, type MemberId } from "@kvorum/base";
import type { MemberOptions } from "../../boot/member-options.ts";
import type { MemberParts } from "../../boot/open-member.ts";
import { proposalText } from "../../operations/diagnostics/request-stats.ts";
import { etcdVersion, majorMinor } from "../../shared/config/version.ts";
import type { AppliedResponse } from "../../state-machine/apply/applied-response.ts";

/** The progress of a member that is waiting to serve. */
interface Standing {
  readonly committedIndex: LogIndex;
  readonly appliedIndex: LogIndex;
}

/** Logs a member's lifecycle events, in etcd's words. */
export class MemberLog {
  readonly #options: MemberOptions;
  readonly #ids: { readonly "cluster-id": string; readonly "local-member-id": string };
  /** Logs the removal once, though every peer may report it repeatedly. */
  #isRemoved = false;

  constructor(
    options: MemberOptions,
    { clusterId, memberId }: { readonly clusterId: ClusterId; readonly memberId: MemberId },
  ) {
    this.#options = options;
    this.#ids = { "cluster-id": hexId(clusterId), "local-member-id": hexId(memberId) };
  }

  opened({ disk, cluster }: MemberParts): void {
    const { logger } = this.#options;
    if (disk.dataDir.hasWal) {
      const commitIndex = disk.log.hardState.commit;
      logger.info("restarting local member", { ...this.#ids, "commit-index": commitIndex });
    } else {
      logger.info("starting local member", this.#ids);
    }
    logger.info("starting etcd server", {
      ...this.#ids,
      "local-server-version": etcdVersion,
      "cluster-version": cluster.version === "" ? "to_be_decided" : majorMinor(cluster.version),
    });
  }

  published(timeoutMs: number): void {
    const fields = this.#publication(timeoutMs);
    this.#options.logger.info("published local member to cluster through raft", fields);
  }

  unpublished(timeoutMs: number, { committedIndex, appliedIndex }: Standing): void {
    this.#options.logger.warn("failed to publish local member to cluster through raft", {
      ...this.#publication(timeoutMs),
      error: "context deadline exceeded",
      reason: this.#options.phase.reason,
      "commit-index": committedIndex,
      "applied-index": appliedIndex,
    });
  }

  /** @param previous empty when the cluster had none */
  clusterVersion(version: string, previous: string): void {
    const { logger } = this.#options;
    const to = majorMinor(version);
    if (previous === "") {
      logger.info("set initial cluster version", { ...this.#ids, "cluster-version": to });
    } else {
      const change = { from: majorMinor(previous), to };
      logger.info("updated cluster version", { ...this.#ids, ...change });
    }
  }

  slowApply(
    proposal: DecodedProposal,
    response: AppliedResponse | undefined,
    tookMs: number,
  ): void {
    const { logger } = this.#options;
    const message = "apply request took too long";
    if (logger.drops?.("warn", message)) return;
    logger.warn(message, {
      took: `${tookMs.toFixed(3)}ms`,
      "expected-duration": `${this.#options.slowApplyMs}ms`,
      request: proposalText(proposal),
      // A short request that takes long has usually deleted many keys.
      ...(response && "deleted" in response && { response: `deleted:${response.deleted}` }),
    });
  }

  lateHeartbeat(to: MemberId, exceededMs: number): void {
    const { heartbeatIntervalMs } = this.#options;
    this.#options.logger.warn(
      "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
      {
        to: hexId(to),
        "heartbeat-interval": `${heartbeatIntervalMs}ms`,
        "expected-duration": `${2 * heartbeatIntervalMs}ms`,
        "exceeded-duration": `${exceededMs.toFixed(3)}ms`,
      },
    );
  }

  /** The exit status is 0, so only these lines distinguish a removal from a stop. */
  removed(): void {
    if (this.#isRemoved) return;
    this.#isRemoved = true;
    const { logger, dataDir, joinUrls } = this.#options;
    const error = "the member has been permanently removed from the cluster";
    logger.warn("server error", { error });
    const remedy = joinUrls && "empty the data directory, and the next start joins anew";
    logger.warn("data-dir used by this member must be removed", { "data-dir": dataDir, remedy });
  }

  closing(): void {
    this.#options.logger.info("closing etcd server", this.#identity());
  }

  closed(): void {
    this.#options.logger.info("closed etcd server", this.#identity());
  }

  #publication(timeoutMs: number) {
    const { name, advertiseClientUrls } = this.#options;
    return {
      ...this.#ids,
      "local-member-attributes": `{Name:${name} ClientURLs:[${advertiseClientUrls.join(" ")}]}`,
      "publish-timeout": goDuration(timeoutMs),
    };
  }

  #identity() {
    const { name, dataDir, advertisePeerUrls, advertiseClientUrls } = this.#options;
    return {
      name,
      "data-dir": dataDir,
      "advertise-peer-urls": advertisePeerUrls,
      "advertise-client-urls": advertiseClientUrls,
    };
  }
}
