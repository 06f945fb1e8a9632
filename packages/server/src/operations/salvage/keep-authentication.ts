import { randomBytes } from "node:crypto";
import { authpb, decodeProposal } from "@kvorum/api";
import type { Bucket } from "@kvorum/backends";
import { utf8 } from "@kvorum/base";
import { ROOT } from "../../state-machine/auth/auth-info.js";
import { bcrypt } from "../../state-machine/auth/bcrypt.js";
import { authLimits } from "../../state-machine/auth/limits.js";
import type { SalvageLog } from "./salvage-log.js";
import type { Records } from "./survey.js";

export interface KeptAuthentication {
  /**
   * True if the salvage has turned authentication on, because it may have been on before the loss.
   */
  readonly isAssumed: boolean;
  /**
   * The new password of the user root, if that was lost. Without root nobody can manage the
   * cluster.
   */
  readonly root: { readonly password: string; readonly hash: Uint8Array } | undefined;
}

/** Changes the buckets so that authentication is on, unless it is known to have been off. */
export async function keepAuthentication(
  buckets: ReadonlyMap<Bucket, Records>,
  { incomplete, log }: { readonly incomplete: readonly Bucket[]; readonly log: SalvageLog },
): Promise<KeptAuthentication> {
  const [settings, users] = [buckets.get("auth")!, buckets.get("authUsers")!];
  const isStored = settings.get("authEnabled")?.[0] === 1;
  const mayLackUsers = incomplete.includes("authUsers");
  const isInDoubt = log.gap !== undefined || mayLackUsers || incomplete.includes("auth");
  const sign = isInDoubt ? await firstSignIn(log) : undefined;
  // Authentication can't be on without the user root.
  const mayHaveBeenOn = incomplete.includes("auth") && (users.has(ROOT) || mayLackUsers);
  const isAssumed = !isStored && (mayHaveBeenOn || (log.gap !== undefined && sign === "user"));
  if (isAssumed) settings.set("authEnabled", Buffer.of(1));
  const stored = users.get(ROOT);
  const hasRoot = stored !== undefined && authpb.User.decode(stored).roles.includes(ROOT);
  const mayBeLost = log.gap !== undefined || mayLackUsers;
  const isNeeded = isStored || isAssumed || (sign === "enable" && mayBeLost);
  if (hasRoot || !isNeeded) return { isAssumed, root: undefined };
  const password = randomBytes(18).toString("hex");
  const hash = utf8(bcrypt().hashSync(password, authLimits.bcryptCost));
  const user = authpb.User.fromPartial({ name: utf8(ROOT), password: hash, roles: [ROOT] });
  users.set(ROOT, authpb.User.encode(user).finish());
  return { isAssumed, root: { password, hash } };
}

/**
 * Finds the WAL's first sign of authentication: "enable", or "user" for an entry that names a user
 * or logs one in, which happens only while authentication is on.
 */
async function firstSignIn(log: SalvageLog): Promise<"user" | "enable" | undefined> {
  for await (const { data } of log.entries()) {
    if (data.length === 0) continue;
    const { username, other } = decodeProposal(data);
    if (username !== "" || other?.authenticate) return "user";
    if (other?.authEnable) return "enable";
  }
  return undefined;
}
