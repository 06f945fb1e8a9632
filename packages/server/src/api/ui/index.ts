export { isOfOtherSite, namesThisMachine } from "../../shared/http/browser-request.js";
export type { HttpHandler } from "../../shared/http/handler.js";
export type { Asker, ClusterAccess } from "./cluster-access.js";
export { ConsoleFiles } from "./console-files.js";
export { MemberConnections } from "./member-connections.js";
export { RemoteApi } from "./remote-api.js";
export { SAFE_HEADERS } from "./send-file.js";
export { UiHost } from "./ui-host.js";
