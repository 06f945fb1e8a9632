import { posix } from "node:path";
import { readProc } from "./read-proc.ts";

/** Where systemd and the container runtimes mount the cgroups. */
const ROOT = "/sys/fs/cgroup";

/** Returns a file's text, or "" if it can't be read. */
export type ReadText = (path: string) => string;

export interface Cgroup {
  readonly version: 1 | 2;
  /** One of its files, such as "cpu.max"; "" if it has no such file. */
  read(name: string): string;
}

/**
 * The process's cgroup for a controller, then each of its ancestors: all of their limits apply.
 * Empty on a system without cgroups.
 *
 * A container may see its own cgroup at the root while `/proc` names the host's path. The others
 * have no files then. Source: cgroups(7), and Linux's cgroup-v2.rst.
 */
export function cgroupsOf(controller: "cpu" | "memory", read: ReadText = readProc): Cgroup[] {
  const lines = read("/proc/self/cgroup");
  const inVersion1 = new RegExp(`^\\d+:(?:\\w+,)*${controller}(?:,\\w+)*:(/.*)$`, "m").exec(lines);
  const own = (inVersion1 ?? /^0::(\/.*)$/m.exec(lines))?.[1];
  if (own === undefined) return [];
  const version = inVersion1 === null ? 2 : 1;
  const mount = version === 1 ? posix.join(ROOT, controller) : ROOT;
  const cgroups: Cgroup[] = [];
  for (let path = own; ; path = posix.dirname(path)) {
    const directory = posix.join(mount, path);
    cgroups.push({ version, read: (name) => read(posix.join(directory, name)) });
    if (path === "/") return cgroups;
  }
}
