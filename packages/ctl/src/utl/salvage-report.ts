// What kvorumutl accept prints.
import type { Bucket } from "@kvorum/backends";
import { goQuote, hexId } from "@kvorum/base";
import type { Losses, Origins, RevisionRange, SalvageReport } from "@kvorum/server/salvage";
import { authCommands } from "./auth-commands.ts";

const KEEPS_ALL = "Nothing is given up, and the member stays in its cluster.";

/** What a salvage has found, and what it is about to do. */
export function describeSalvage(
  report: SalvageReport,
  { showsPassword }: { readonly showsPassword: boolean },
): string[] {
  if (report.kind === "intact") {
    return ["Every record is readable, and the store's digest shows no loss. Nothing is given up."];
  }
  if (report.kind === "interrupted") {
    const outcome = report.isRepair
      ? KEEPS_ALL
      : "A new history begins, with the loss that it reported.";
    return ["An earlier run has built the new store, and only the switch to it is left.", outcome];
  }
  if (report.kind === "repair") {
    return [...describeOrigins(report), KEEPS_ALL];
  }
  const { losses, otherMembers, unproven } = report;
  const { unknown, buckets, log, authentication, revision } = losses;
  return [
    ...describeOrigins(report),
    ...unproven.flatMap((name) => [
      `Nothing proves that ${name} is of this member's history. If it is not, keys are lost or wrong.`,
      "If you are sure that it is, kvorumutl repair --force may take it and keep the history.",
    ]),
    ...describeRevisions(losses),
    ...describeBuckets(losses),
    ...describeLog(losses),
    ...describeAuthentication(authentication, { showsPassword }),
    ...(log.count > 0
      ? [`Entries of the WAL that are applied to what is left: ${log.count}.`]
      : []),
    ...(log.count > 0 && (unknown.length > 0 || buckets.length > 0)
      ? ["One that depends on a lost record, as by a comparison, may now have another outcome."]
      : []),
    `A new history begins at revision ${revision}, and all earlier revisions are compacted.`,
    ...(otherMembers > 0
      ? ["This member becomes the only one. Add the others again, with empty data directories."]
      : []),
  ];
}

/** Why the operator must decide; empty if the loss is known in full. */
export function reasonsForForce(report: SalvageReport): string[] {
  if (report.kind !== "loss") return [];
  const { unknown, buckets, log, authentication } = report.losses;
  return [
    report.unproven.length > 0 && "the history of a source is not proven",
    unknown.length > 0 && "the keys of some lost revisions are unknown",
    buckets.length > 0 && "records other than revisions are lost",
    (log.gap ?? log.damage) !== undefined && "entries of the WAL are or may be lost",
    authentication.removed !== undefined && "all users and roles but root would be removed",
    report.otherMembers > 0 && "the cluster has other members, which may still have the data",
  ].filter((reason) => reason !== false);
}

/** @param kept where the old store is */
export function describeOutcome(report: SalvageReport, kept: string | undefined): string[] {
  if (report.kind === "intact") return [];
  const isRepair = report.kind === "interrupted" ? report.isRepair : report.kind === "repair";
  const until = isRepair ? " until the next repair" : "";
  return [
    "The store is salvaged. Start the member.",
    ...(kept === undefined ? [] : [`The damaged data are kept in ${kept}${until}.`]),
  ];
}

function describeOrigins({ replacement, taken }: Origins): string[] {
  return [
    ...(replacement === undefined ? [] : [`The store is rebuilt from ${replacement}.`]),
    ...[...taken].map(([name, count]) => `Records taken from ${name}: ${count}.`),
  ];
}

function describeRevisions({ superseded, unknown, hints }: Losses): string[] {
  if (superseded > 0) return [`Lost revisions that a newer one has superseded: ${superseded}.`];
  if (unknown.length === 0) return [];
  return [
    "Records of unknown keys are lost. Such a key is missing, has an older value, or is back after",
    "its deletion. They were in:",
    ...unknown.map((range) => `  ${describeRange(range)}`),
    ...(hints.length > 0 ? ["Damaged records have these names, which may be wrong too:"] : []),
    ...hints.map((key) => `  ${goQuote(key)}`),
  ];
}

function describeRange({ first, last }: RevisionRange): string {
  if (last === undefined) return first > 1 ? `revisions from ${first} on` : "possibly any revision";
  return first === last ? `revision ${first}` : `revisions ${first} to ${last}`;
}

const CONTENTS: Readonly<Partial<Record<Bucket, string>>> = {
  auth: "the settings of authentication",
  authRoles: "roles",
  authUsers: "users",
  lease: "leases",
};

function describeBuckets({ buckets, leases }: Losses): string[] {
  const lines = buckets.map(({ bucket, keys }) => {
    const content = CONTENTS[bucket] ?? "the member's own state";
    const names = keys.map((key) => goQuote(key)).join(", ");
    const hint = names && `, perhaps ${names}`;
    return `Records of bucket "${bucket}" (${content}) are lost or outdated${hint}.`;
  });
  if (leases.ids.length === 0) return lines;
  const ids = leases.ids.map((id) => hexId(BigInt.asUintN(64, id))).join(", ");
  return [...lines, `These leases are granted again, for ${leases.ttlSeconds} seconds: ${ids}.`];
}

function describeLog({ log: { gap, damage } }: Losses): string[] {
  return [
    gap && `The writes of the entries ${gap.first} to ${gap.last} are lost: the WAL begins later.`,
    damage && `The newest writes may be lost, since the WAL can't be applied in full: ${damage}.`,
  ].filter((line) => line !== undefined);
}

const SETTINGS = {
  known: [],
  assumed: ["Authentication may have been on, so it is on."],
  unproven: ["Authentication is off, since nothing that is left shows that it was on."],
};

function describeAuthentication(
  { setting, removed }: Losses["authentication"],
  { showsPassword }: { readonly showsPassword: boolean },
): string[] {
  if (removed === undefined) return SETTINGS[setting];
  const password = showsPassword ? `the password ${removed.rootPassword}` : "a new password";
  const commands = authCommands(removed);
  return [
    ...SETTINGS[setting],
    "Nothing proves that the users and roles are whole and current, so all but root are removed.",
    `Old tokens are invalid, and the user root gets ${password}`,
    ...(commands.length > 0 ? RECREATE : []),
    ...commands.map((command) => `  ${command}`),
  ];
}

const RECREATE = [
  "As root, these commands create what could be read of them again, and ask for new passwords.",
  "Check each one first. They may be incomplete, and may include access that was revoked:",
];
