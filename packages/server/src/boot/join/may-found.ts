import type { joinpb } from "@kvorum/api";
import { goQuote, type MemberId } from "@kvorum/base";
import type { Sighting } from "../../replication/membership/join/ask-presence.ts";
import { joinTiming } from "../../replication/membership/join/waiting.ts";

export interface Wait {
  readonly kind: "wait";
  readonly reason: string;
  /** How long this wait takes if all is well; absent if it may mean that something is wrong. */
  readonly plannedMs?: number;
}

export type Founding =
  | Wait
  | {
      readonly kind: "found";
      /** One advertised URL of each listed member. */
      readonly founderUrls: string[];
      /** Why the cluster must not begin empty; undefined if it may. */
      readonly objection: Wait | undefined;
      /** Why this member must not restore the archive that it sees; undefined if it may. */
      readonly dissent: string | undefined;
    };

/** A listed URL, and the one empty member that has responded there. */
type Listed = joinpb.Empty & { readonly url: string; readonly isOwnUrl: boolean };

/**
 * Decides whether this member founds a cluster. One that founded it while any member still has
 * data would serve an empty store beside the real one.
 * @param sightings those of each URL of --join, in their order, none of which is a running member's
 * @param options.quietMs for how long no cluster must have called any listed member. The callers
 *   may be members that are not listed.
 */
export function mayFound(
  sightings: readonly (readonly Sighting[])[],
  { id, quietMs }: { readonly id: MemberId; readonly quietMs: number },
): Founding {
  const silent = sightings.filter((each) => each.every(({ state }) => state.$case === "failed"));
  if (silent.length > 0) {
    const rule = "a cluster is founded only when every member of --join says that it has no data";
    const failures = silent.flat().map(({ state }) => state.value);
    return wait(`${rule}, so start them all: ${failures.join("; ")}`);
  }
  const listed = sightings.map(responderOf);
  const shared = listed.find((member) => !standsForOne(member, listed));
  if (shared !== undefined) {
    return wait(
      `${shared.url} may stand for several members, as a service name or a load balancer does, so ` +
        "it can't prove that none has data. To found a cluster, list each member's advertised " +
        `peer URL in --join, such as ${shared.request?.peerUrls[0]}`,
    );
  }
  const difference = findDifference(listed);
  if (difference !== undefined) return wait(difference);
  if (listed.some((member) => member.quietMs < quietMs)) {
    const rule = `no cluster may have called a member of --join for ${quietMs} ms`;
    return { ...wait(`before one is founded, ${rule}`), plannedMs: quietMs };
  }
  const objector = listed.find(({ objection }) => objection !== "");
  const objection = objector
    ? wait(`${objector.url} joins no empty cluster: ${objector.objection}`)
    : dnsWaitOf(listed, quietMs);
  if (listed[0]!.request?.id !== id) {
    const turn = `${listed[0]!.url} is to found the cluster`;
    return objection ? { ...objection, reason: `${turn}, and ${objection.reason}` } : wait(turn);
  }
  // A member may be listed with several of its URLs.
  const founderUrls = new Set(listed.flatMap(({ request }) => request?.peerUrls[0] ?? []));
  return { kind: "found", founderUrls: [...founderUrls], objection, dissent: dissentOf(listed) };
}

const HOST_NAME = /^https?:\/\/(?!(localhost|[\d.]+|\[.*\]):)/i;

/**
 * A member that has the data calls the listed and the advertised URLs. A restore needs no such wait,
 * since that member keeps the archive's owner record alive.
 */
function dnsWaitOf(listed: readonly Listed[], quietMs: number): Wait | undefined {
  const urls = listed.flatMap(({ url, request }) => [url, ...(request?.peerUrls ?? [])]);
  const named = urls.find((url) => HOST_NAME.test(url));
  const plannedMs = joinTiming.dnsCacheMs;
  if (named === undefined || listed.every((member) => member.quietMs >= quietMs + plannedMs))
    return undefined;
  const cause = `a DNS cache may hide ${named} from a member that has data`;
  return {
    ...wait(`an empty cluster waits ${plannedMs / 1_000} s more, since ${cause}`),
    plannedMs,
  };
}

/** Members may see different directories at one URL, and the founder's may be the outdated one. */
function dissentOf([own, ...others]: readonly Listed[]): string | undefined {
  const looking = others.find(({ isLooking }) => isLooking);
  if (looking !== undefined) return `${looking.url} is looking for its backup`;
  const other = others.find(({ archiveView }) => archiveView && archiveView !== own!.archiveView);
  if (other === undefined || own!.archiveView === "") return undefined;
  return (
    `the backup is not restored: this member sees it end with ${own!.archiveView}, but ` +
    `${other.url} with ${other.archiveView}. Give all members the same --backup-url and volume`
  );
}

export function wait(reason: string): Wait {
  return { kind: "wait", reason };
}

/**
 * A URL is a member's own if no other process responds there, and the member advertises it or has
 * all of its addresses. One IP family is enough, since a member may listen on only one.
 * @param sightings those of one URL, with at least one of an empty member
 */
function responderOf(sightings: readonly Sighting[]): Listed {
  const { url } = sightings[0]!;
  const empty = sightings.flatMap(({ state }) => (state.$case === "empty" ? state.value : []));
  const { request } = empty[0]!;
  const families = Map.groupBy(sightings, ({ address }) => address?.includes(":")).values();
  const isOwnUrl =
    empty.every((each) => each.request?.id === request?.id) &&
    (isAdvertised({ url, request }) || families.some((family) => family.every(isDirect)));
  return { ...empty[0]!, url, isOwnUrl };
}

/** Whether the dialed address is the member's own. A load balancer passes the request to another. */
function isDirect({ url, address, state }: Sighting): boolean {
  if (state.$case !== "empty") return false;
  if (address === undefined) return true;
  const { localAddress, request } = state.value;
  const port = url.slice(url.lastIndexOf(":") + 1);
  const dialed = `${address.includes(":") ? `[${address}]` : address}:${port}`;
  return dialed === localAddress || !!request?.peerUrls.some((own) => own.endsWith(`//${dialed}`));
}

/** No service has these hosts. */
const THIS_MACHINE = /^https?:\/\/(localhost|127\.0\.0\.1|\[::1\]):/;

/**
 * A service name has one address for as long as only one of its members runs, and then looks like
 * that member's host name. So a URL that is not advertised counts only in a list that has one URL
 * for each of several members.
 */
function standsForOne(member: Listed, listed: readonly Listed[]): boolean {
  if (!member.isOwnUrl) return false;
  if (isAdvertised(member) || THIS_MACHINE.test(member.url)) return true;
  const same = listed.filter(({ request }) => request?.id === member.request?.id);
  return same.length === 1 && listed.length > 1;
}

function isAdvertised({ url, request }: Pick<Listed, "url" | "request">): boolean {
  return request?.peerUrls.includes(url) === true;
}

/** Says why these members were not meant for one cluster. */
function findDifference(listed: readonly Listed[]): string | undefined {
  const list = listed.map(({ url }) => url).join();
  const odd = listed.find(({ listedUrls }) => listedUrls.join() !== list);
  if (odd !== undefined) {
    const difference = `${odd.url} has --join ${odd.listedUrls.join()}, and this member ${list}`;
    return `${difference}: give all members the same list`;
  }
  const tokens = new Set(listed.flatMap(({ request }) => request?.clusterToken || []));
  if (tokens.size <= 1) return undefined;
  const texts = [...tokens].map((token) => goQuote(token)).join(" and ");
  return `the members of --join have --initial-cluster-token ${texts}: give all members the same`;
}
