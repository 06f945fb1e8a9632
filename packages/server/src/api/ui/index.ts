export { isOfOtherSite, namesThisMachine } from "../../shared/http/browser-request.ts";
export type { HttpHandler } from "../../shared/http/handler.ts";
export type { Asker, ClusterAccess } from "./cluster-access.ts";
export { ConsoleFiles } from "./console-files.ts";
export { MemberConnections } from "./member-connections.ts";
export { RemoteApi } from "./remote-api.ts";
export { SAFE_HEADERS } from "./send-file.ts";
export { UiHost } from "./ui-host.ts";
