import { type CallError, Code } from "./call-error.ts";

export interface Advice {
  /** What happened, in a sentence. */
  readonly what: string;
  /** What to do about it. */
  readonly remedy: string;
}

/** The member has refused a call for the sake of a limit on its client, or of its own memory. */
export const AT_LIMIT = /too many (watches|leases|open calls|snapshot)|no memory for more/;

/** A part of the cluster's text -> what it means here. The first that fits counts. */
const BY_TEXT: readonly (readonly [RegExp, Advice])[] = [
  [
    /no cookie for the page/,
    {
      what: "kvorumctl ui doesn't know this tab.",
      remedy: "Open the newest address that it has printed, or start it again.",
    },
  ],
  [
    /database space exceeded/,
    {
      what: "The database has reached its quota, so the cluster takes no writes.",
      remedy:
        "Delete or compact what is not needed. If the alarm then stays, defragment each member and disarm it on the Cluster page.",
    },
  ],
  [
    /corrupt cluster/,
    {
      what: "A member's data differs from the others', so the cluster refuses reads and writes.",
      remedy: "Resolve the alarm on the Cluster page.",
    },
  ],
  [
    /^the prefix .* has a limit of/s,
    {
      what: "This write would exceed the limit of a prefix.",
      remedy: "Delete keys under it, or ask for a higher limit. The Usage page shows the limits.",
    },
  ],
  [
    /too many (concurrent )?requests/,
    {
      what: "This client has exceeded its rate, or the member is overloaded.",
      remedy: "Wait a moment, then try again.",
    },
  ],
  [
    AT_LIMIT,
    {
      what: "This client, or the member, is at a limit.",
      remedy: "Close other tabs or clients and try again, or ask for a higher limit.",
    },
  ],
  [
    /has been compacted/,
    {
      what: "This revision has been compacted.",
      remedy: "Choose a later revision.",
    },
  ],
  [
    /history has changed/,
    {
      what: "The cluster was restored or replaced, so the watch has stopped.",
      remedy: "The cluster may no longer have the changes shown here. Start a new watch.",
    },
  ],
  [
    /^watch canceled: .*permission denied/,
    {
      what: "This user may not read these keys, so the watch has stopped.",
      remedy: "Watch other keys, sign in as another user, or ask root for the permission.",
    },
  ],
  [
    /future revision/,
    { what: "The cluster has not reached this revision.", remedy: "Choose an earlier revision." },
  ],
  [
    /^unknown time/,
    {
      what: "The cluster can't tell which revision was current at that time.",
      remedy: "Give a revision; the history of a key shows them.",
    },
  ],
  [
    /answer is too long for JSON/,
    {
      what: "The response is too large for the web console.",
      remedy: "Ask for fewer keys at a time.",
    },
  ],
  [
    /request is too large|larger than max/,
    {
      what: "The request is larger than the cluster accepts.",
      remedy: "Store less under one key, or start the members with a larger --max-request-bytes.",
    },
  ],
  [
    /authentication failed/,
    {
      what: "The user name or password is wrong.",
      remedy: "Type both again; they are case-sensitive.",
    },
  ],
  [
    /requested lease not found/,
    {
      what: "The lease has expired or was revoked.",
      remedy: "Save without it, or grant a new one.",
    },
  ],
  [
    /no leader|leader changed|leader failure/,
    {
      what: "The cluster has no leader at the moment.",
      remedy:
        "It elects one as soon as more than half of its members reach each other; try again then.",
    },
  ],
  [
    /request timed out|deadline exceeded/,
    {
      what: "The cluster did not answer in time.",
      remedy: "A write may still have been applied: check before you repeat it.",
    },
  ],
  [
    /^no answer within/,
    {
      what: "No answer came in time.",
      remedy:
        "See whether the member, or kvorumctl ui, still runs. If this was a write, it may still be applied.",
    },
  ],
  [
    /root user does not/,
    {
      what: "Authentication needs a user root that has the role root.",
      remedy: "Add the user root with a password, grant it the role root, then try again.",
    },
  ],
  [
    /not supported for learner/,
    {
      what: "The member that answers is a learner, which serves no such request.",
      remedy: "Open the web console on a voting member.",
    },
  ],
];

const BY_CODE: Readonly<Record<number, Advice>> = {
  [Code.permissionDenied]: {
    what: "This user may not do that.",
    remedy: "Sign in as another user, or ask root to grant the permission on the Users page.",
  },
  [Code.unauthenticated]: { what: "The session has expired.", remedy: "Sign in again." },
  [Code.unavailable]: {
    what: "The cluster can't serve this at the moment.",
    remedy: "Check the Cluster page for members that are down, then try again.",
  },
  [Code.unreachable]: {
    what: "Nothing answers at the web console's address.",
    remedy: "See whether the member, or kvorumctl ui, still runs; then try again.",
  },
  [Code.unimplemented]: {
    what: "This cluster is too old for that.",
    remedy: "It needs a later version of etcd, or Kvorum.",
  },
};

export const UNTRUSTED_CERTIFICATE = /certificate is not trusted \(.*?\): (.*?)\.?$/;

/** An unknown error is shown with its own message, minus the "etcdserver: " prefix. */
export function adviceFor({ code, message, hasAlarmEnded }: CallError): Advice {
  if (hasAlarmEnded?.())
    return { what: "The alarm that caused this has ended.", remedy: "Try again." };
  for (const [pattern, advice] of BY_TEXT) if (pattern.test(message)) return advice;
  const remedy = UNTRUSTED_CERTIFICATE.exec(message)?.[1];
  if (remedy)
    return { what: "The member's certificate is not trusted.", remedy: `To connect, ${remedy}.` };
  const plain = message.replace(/^etcdserver: /, "");
  const sentence = `${plain.slice(0, 1).toUpperCase()}${plain.slice(1)}.`;
  return BY_CODE[code] ?? { what: sentence, remedy: "Correct the request, then try again." };
}

/** What happened and what to do, in one line. */
export function failureText(error: CallError): string {
  const { what, remedy } = adviceFor(error);
  return `${what} ${remedy}`;
}
