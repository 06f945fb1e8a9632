import { thisBuild } from "@kvorum/base/node";

/** The etcd release whose tools these stand for, and its API. */
const ETCD_VERSION = "3.7.5";
const API_VERSION = "3.7";

/** The lines that scripts read by their prefix or position, then two of Kvorum's own. */
export function versionText(etcdTool: string, tool: string): string {
  const { version, commit } = thisBuild();
  return [
    `${etcdTool} version: ${ETCD_VERSION}`,
    `API version: ${API_VERSION}`,
    `${tool} version: ${version}`,
    `Git SHA: ${commit}`,
    "",
  ].join("\n");
}
