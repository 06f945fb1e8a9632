import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { auth, kv, lease, maintenance, type Rpc, range } from "./rpc.ts";

const KVORUMUTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumutl.js", import.meta.url));

export const ROOT = { name: "root", password: "root's password" };

/** Runs `kvorumutl backup …`. */
export function backupVerb(...args: string[]) {
  return new Promise<{ code: number; stdout: string; stderr: string }>((resolve) => {
    execFile(KVORUMUTL, ["backup", ...args], (error, stdout, stderr) =>
      resolve({ code: Number(error?.code ?? 0), stdout, stderr }),
    );
  });
}

/** The same with `-w json`. @throws Error with its output if it fails */
export async function backupJson(...args: string[]) {
  const { code, stdout, stderr } = await backupVerb(...args, "-w", "json");
  if (code !== 0) throw new Error(`backup ${args.join(" ")}: exit ${code}\n${stdout}${stderr}`);
  return JSON.parse(stdout);
}

/** The `kvorum_backup_` metrics of a member, by the rest of their line. */
export async function backupMetrics(endpoint: string): Promise<Record<string, number>> {
  const exposition = await (await fetch(`http://${endpoint}/metrics`)).text();
  const lines = [...exposition.matchAll(/^kvorum_backup_(.+) (\S+)$/gm)];
  return Object.fromEntries(lines.map(([, name, value]) => [name, Number(value)]));
}

export type Call = <Request, Response>(
  method: Parameters<typeof Rpc.prototype.call<Request, Response>>[0],
  request: Request,
) => Promise<Response>;

export async function asRoot(rpc: Rpc, deadlineMs = 60_000): Promise<Call> {
  const { token } = await rpc.call(auth.authenticate, ROOT, deadlineMs);
  return (method, request) => rpc.call(method, request, deadlineMs, token);
}

export async function enableAuth(rpc: Rpc): Promise<void> {
  await rpc.call(auth.userAdd, { ...ROOT, options: undefined, hashedPassword: "" });
  await rpc.call(auth.roleAdd, { name: "root" });
  await rpc.call(auth.userGrantRole, { user: "root", role: "root" });
  await rpc.call(auth.authEnable, {});
}

/** The state that has no revisions, as a client sees it. */
export async function readUnversioned(call: Call) {
  const leases = (await call(lease.leaseLeases, {})).leases.map(async ({ ID }) => {
    const { grantedTTL, keys } = await call(lease.leaseTimeToLive, { ID, keys: true });
    // A member raises short TTLs to its own minimum.
    return `${ID} ${Math.max(grantedTTL, 100)} ${keys.map(text).sort()}`;
  });
  const users = (await call(auth.userList, {})).users.map(
    async (name) => `${name} ${(await call(auth.userGet, { name })).roles}`,
  );
  const roles = (await call(auth.roleList, {})).roles.map(async (role) => {
    const { perm } = await call(auth.roleGet, { role });
    return `${role} ${perm.map(({ permType, key }) => `${permType} ${text(key)}`)}`;
  });
  const all = await Promise.all([leases, users, roles].map((each) => Promise.all(each)));
  const { authRevision } = await call(auth.authStatus, {});
  return { leases: all[0]!.sort(), users: all[1]!, roles: all[2]!, authRevision };
}

/**
 * Keys now and at the oldest readable revision, the hash of all revisions, leases, users and roles.
 */
export async function readState(call: Call) {
  const unversioned = await readUnversioned(call);
  const { hash, compactRevision } = await call(maintenance.hashKV, { revision: 0 });
  const keysAt = async (revision: number) => {
    const all = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]), revision };
    const { header, kvs } = await call(kv.range, range(all));
    const keys = kvs.map((pair) => ({ ...pair, key: text(pair.key), value: text(pair.value) }));
    return { revision: header!.revision, keys };
  };
  const oldest = (await keysAt(Math.max(1, compactRevision))).keys;
  return { ...(await keysAt(0)), oldest, hash, compactRevision, unversioned };
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}
