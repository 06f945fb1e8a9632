import type { RequestListener } from "node:http";
import { respondNotFound } from "../../../shared/http/respond.js";
import { SNAPSHOT_PATHS } from "../snapshot/snapshot-form.js";
import type { Exchange, HandlerParts } from "./handlers/exchange.js";
import { serveMessage } from "./handlers/message-handler.js";
import { serveQuery } from "./handlers/query-handlers.js";
import { serveSnapshot } from "./handlers/snapshot-handler.js";
import { serveStream } from "./handlers/stream-handler.js";

/** Everything that the peer port serves. Source: etcd's newPeerHandler and rafthttp's Handler. */
export function createPeerHandler(pages: HandlerParts): RequestListener {
  return (request, response) => {
    // A caller that goes away is noticed where its bytes are read or written.
    request.on("error", () => {});
    response.on("error", () => {});
    const path = (request.url ?? "/").split("?", 1)[0]!;
    route(pages, path, { request, response });
  };
}

function route(pages: HandlerParts, path: string, exchange: Exchange): void {
  if (path === "/raft") {
    void serveMessage(pages, exchange);
  } else if (path.startsWith("/raft/stream/")) {
    serveStream(pages, path, exchange);
  } else if (path === SNAPSHOT_PATHS.database) {
    void serveSnapshot(pages, exchange, "database");
  } else if (path === SNAPSHOT_PATHS.records) {
    void serveSnapshot(pages, exchange, "records");
  } else if (path === SNAPSHOT_PATHS.files) {
    void serveSnapshot(pages, exchange, "files");
  } else if (!serveQuery(pages, path, exchange)) {
    respondNotFound(exchange.response);
  }
}
