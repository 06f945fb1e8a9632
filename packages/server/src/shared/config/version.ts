import { thisBuild } from "@kvorum/base/node";

/** The etcd release whose behaviour this server has; clients and peers compare it. */
export const etcdVersion = "3.7.5";

/** A cluster version as etcd's log shows it: "3.7" for "3.7.0". */
export function majorMinor(version: string): string {
  return version.split(".", 2).join(".");
}

/** The Y of "3.Y.Z": 0 for no version, and infinite for another major version. */
export function minorOf(version: string): number {
  if (version === "") return 0;
  return Number(/^3\.(\d+)/.exec(version)?.[1] ?? Number.POSITIVE_INFINITY);
}

/** What the process runs on; given by the host, because reading it is no business of pure code. */
export interface Runtime {
  /** "v20.20.0" */
  readonly nodeVersion: string;
  /** As in `process.platform`. */
  readonly platform: string;
  /** As in `process.arch`. */
  readonly architecture: string;
}

const GO_ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", ia32: "386" };

/**
 * The text of `--version`: etcd's four lines, which scripts read by their prefix or position, with
 * what is true here, then a line of Kvorum's own.
 */
export function versionText(runtime: Runtime): string {
  const architecture = GO_ARCHITECTURES[runtime.architecture] ?? runtime.architecture;
  const { version, commit } = thisBuild();
  return [
    `etcd Version: ${etcdVersion}`,
    `Git SHA: ${commit}`,
    `Go Version: none (Node.js ${runtime.nodeVersion})`,
    `Go OS/Arch: ${runtime.platform}/${architecture}`,
    `kvorum Version: ${version}`,
    "",
  ].join("\n");
}
