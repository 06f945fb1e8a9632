import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { BenchError } from "../../bench-error.ts";
import { httpGet } from "../../load/server-metrics.ts";
import type { Host } from "../servers/host.ts";
import type { Target } from "../servers/target.ts";

/** Makes the directory for the profiles of one server under one workload. */
export function profileDirectory(parent: string, target: Target, row: string): string {
  const names = [target.name, row].map((name) => name.replace(/[^\w.=@+]+/g, "-"));
  const directory = resolve(parent, ...names);
  mkdirSync(directory, { recursive: true });
  return directory;
}

/** Kvorum then writes a profile of each thread when it stops; etcd serves one on request. */
export function profiled(target: Target, directory: string): Target {
  if (target.backend === undefined) return { ...target, args: [...target.args, "--enable-pprof"] };
  const flags = ["--cpu-prof", `"--cpu-prof-dir=${directory.replace(/["\\]/g, "\\$&")}"`];
  const NODE_OPTIONS = [target.env?.NODE_OPTIONS ?? "", ...flags].join(" ");
  return { ...target, env: { ...target.env, NODE_OPTIONS } };
}

/** Saves the next `seconds` of each member of an etcd. @throws BenchError "SERVER" */
export async function saveGoProfiles(
  { target, members, options }: Host,
  { directory, seconds }: { readonly directory: string; readonly seconds: number },
): Promise<void> {
  const path = `/debug/pprof/profile?seconds=${Math.ceil(seconds)}`;
  const tls = options.identity?.client;
  await Promise.all(
    members.map(async ({ endpoint, pid }) => {
      const profile = await httpGet(endpoint, { path, tls, takesMs: seconds * 1000 });
      if (profile.length === 0)
        throw new BenchError("SERVER", `${target.name} gave no CPU profile`);
      writeFileSync(join(directory, `CPU.${pid}.pprof`), profile);
    }),
  );
}
