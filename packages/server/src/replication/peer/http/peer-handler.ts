import type { RequestListener } from "node:http";
import { respondNotFound } from "../../../shared/http/respond.ts";
import { SNAPSHOT_PATHS } from "../snapshot/snapshot-form.ts";
import type { Exchange, HandlerParts } from "./handlers/exchange.ts";
import { serveMessage } from "./handlers/message-handler.ts";
import { serveQuery } from "./handlers/query-handlers.ts";
import { serveSnapshot } from "./handlers/snapshot-handler.ts";
import { serveStream } from "./handlers/stream-handler.ts";

/** Everything that the peer port serves. Source: etcd's newPeerHandler and rafthttp's Handler. */
export function createPeerHandler(parts: HandlerParts): RequestListener {
  return (request, response) => {
    // A caller that goes away is noticed where its bytes are read or written.
    request.on("error", () => {});
    response.on("error", () => {});
    const path = (request.url ?? "/").split("?", 1)[0]!;
    route(parts, path, { request, response });
  };
}

function route(parts: HandlerParts, path: string, exchange: Exchange): void {
  if (path === "/raft") {
    void serveMessage(parts, exchange);
  } else if (path.startsWith("/raft/stream/")) {
    serveStream(parts, path, exchange);
  } else if (path === SNAPSHOT_PATHS.database) {
    void serveSnapshot(parts, exchange, "database");
  } else if (path === SNAPSHOT_PATHS.records) {
    void serveSnapshot(parts, exchange, "records");
  } else if (path === SNAPSHOT_PATHS.files) {
    void serveSnapshot(parts, exchange, "files");
  } else if (!serveQuery(parts, path, exchange)) {
    respondNotFound(exchange.response);
  }
}
