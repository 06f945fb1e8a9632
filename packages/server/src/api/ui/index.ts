export { isOfOtherSite, namesThisMachine } from "../../shared/http/browser-request.js";
export type { Pages } from "../../shared/http/page.js";
export type { Asker, ClusterAccess } from "./cluster-access.js";
export { MemberConnections } from "./member-connections.js";
export { PageFiles } from "./page-files.js";
export { RemoteApi } from "./remote-api.js";
export { SAFE_HEADERS } from "./send-file.js";
export { UiHost } from "./ui-host.js";
