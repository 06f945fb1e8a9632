import { type ApiErrorName, apiError, decodeMessage, etcdserverpb } from "@kvorum/api";
import type { Method, StreamCall } from "@kvorum/grpc";
import type { ReadIndexQueue } from "../../../replication/consensus/read-index.ts";
import { parseListenUrls } from "../../../shared/config/listen-url.ts";
import { refuse } from "../../../state-machine/auth/auth-applier.ts";
import type { AuthInfo } from "../../../state-machine/auth/auth-info.ts";
import type { AuthStore } from "../../../state-machine/auth/auth-store.ts";
import { failWith } from "./guard.ts";
import type { Identities } from "./identities.ts";
import { onRequest } from "./on-request.ts";

/**
 * Who may make a call whose rights don't depend on keys: any user, or an admin, who has the role
 * "root". A "change" is an admin's call that changes the cluster. Its permission is not checked
 * again when it is applied, so the member catches up first: it may not know yet that
 * authentication is on, or of a revocation. "upkeep" changes only this member, and must work in an
 * outage too, so the member catches up if it can.
 */
type Rule = "user" | "admin" | "upkeep" | "change";

const MAINTENANCE = "/etcdserverpb.Maintenance";
const CLUSTER = "/etcdserverpb.Cluster";
const DIAGNOSTICS = "/kvorumpb.Diagnostics";

const RULES: Readonly<Record<string, Rule>> = {
  "/etcdserverpb.KV/Compact": "change",
  [`${MAINTENANCE}/Alarm`]: "change",
  [`${MAINTENANCE}/Defragment`]: "upkeep",
  [`${MAINTENANCE}/Downgrade`]: "change",
  [`${MAINTENANCE}/Hash`]: "admin",
  [`${MAINTENANCE}/HashKV`]: "admin",
  [`${MAINTENANCE}/MoveLeader`]: "change",
  [`${MAINTENANCE}/Snapshot`]: "admin",
  [`${MAINTENANCE}/Status`]: "user",
  [`${CLUSTER}/MemberAdd`]: "change",
  [`${CLUSTER}/MemberPromote`]: "change",
  [`${CLUSTER}/MemberRemove`]: "change",
  [`${CLUSTER}/MemberUpdate`]: "change",
  [`${DIAGNOSTICS}/ClaimBackup`]: "change",
  [`${DIAGNOSTICS}/RevisionAt`]: "user",
  [`${DIAGNOSTICS}/Engine`]: "user",
  [`${DIAGNOSTICS}/RevisionTimes`]: "user",
  [`${DIAGNOSTICS}/SelfCheck`]: "admin",
  [`${DIAGNOSTICS}/Traffic`]: "admin",
};

export interface CallRulesOptions {
  readonly auth: AuthStore;
  readonly identities: Identities;
  readonly reads: Pick<ReadIndexQueue, "wait">;
  readonly hasLeader: () => boolean;
}

/** Adds the permission check to the methods in `RULES`. */
export function applyCallRules(
  methods: readonly [string, Method][],
  options: CallRulesOptions,
): [string, Method][] {
  return methods.map(([path, method]) => {
    const rule = RULES[path];
    return [path, rule === undefined ? method : ruled(path, method, { ...options, rule })];
  });
}

function ruled(
  path: string,
  method: Method,
  { auth, identities, reads, hasLeader, rule }: CallRulesOptions & { readonly rule: Rule },
): Method {
  const refusal = (who: AuthInfo | undefined, rule: Rule) =>
    rule === "user" ? auth.anonymousRefusal(who) : auth.adminRefusal(who);
  if (method.kind === "stream") {
    const { open } = method;
    return {
      ...method,
      open: (call) =>
        openAtRequest(call, { identities, open, refusal: (who) => refusal(who, rule) }),
    };
  }
  const { handle } = method;
  return {
    ...method,
    handle: (call, message) => {
      const needed = needs(path, message, rule);
      const serve = () =>
        identities.identify(call, (who) => {
          refuse(refusal(who, needed));
          handle(call, message);
        });
      const isUpkeep = needed === "upkeep";
      if (isUpkeep ? !hasLeader() : needed !== "change") {
        serve();
        return;
      }
      new Promise<unknown>((go, fail) =>
        reads.wait({ ready: () => go(undefined), failed: isUpkeep ? go : fail }),
      )
        .then(() => {
          if (!call.cancelled) serve();
        })
        .catch((error: unknown) => failWith(call, error));
    },
  };
}

/** Rules that depend on the request: any user may list alarms, and bad URLs are refused first. */
function needs(path: string, message: Buffer, rule: Rule): Rule {
  if (path === `${MAINTENANCE}/Alarm`) {
    const { AlarmRequest, AlarmRequest_AlarmAction: Action } = etcdserverpb;
    return decodeMessage(AlarmRequest, message).action === Action.GET ? "user" : rule;
  }
  if (path === `${CLUSTER}/MemberAdd`) {
    const { peerURLs } = decodeMessage(etcdserverpb.MemberAddRequest, message);
    const parsed = parseListenUrls(peerURLs);
    if (parsed.kind === "error" || parsed.value.length === 0) throw apiError("badMemberUrls");
  }
  return rule;
}

/**
 * For a stream with one request. As in etcd, permission is checked when the request arrives: a
 * client may have opened the stream long before, while it still had permission. The stream ends if
 * the permission is lost later.
 */
function openAtRequest(
  call: StreamCall,
  options: {
    readonly identities: Identities;
    readonly refusal: (who: AuthInfo | undefined) => ApiErrorName | undefined;
    readonly open: (call: StreamCall) => void;
  },
): void {
  const { identities, refusal, open } = options;
  onRequest(call, (borrowed) => {
    const message = Buffer.from(borrowed);
    // A stop, or the loss of the leader, may end the stream while it waits for a login to be
    // applied.
    let isEnded = false;
    call.onCancel = () => {
      isEnded = true;
    };
    const serve = (who: AuthInfo | undefined) => {
      if (isEnded) return;
      refuse(refusal(who));
      identities.follow(call, who, (now) => refusal(now) === undefined);
      open(call);
      call.onMessage?.(message);
    };
    identities.identify(call, serve);
  });
}
