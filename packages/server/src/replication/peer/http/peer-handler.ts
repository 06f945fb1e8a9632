import type { RequestListener } from "node:http";
import { respondNotFound } from "../../../shared/http/respond.js";
import { SNAPSHOT_PATHS } from "../snapshot/snapshot-form.js";
import type { Exchange, PeerPages } from "./pages/exchange.js";
import { serveMessage } from "./pages/message-page.js";
import { serveQuery } from "./pages/query-pages.js";
import { serveSnapshot } from "./pages/snapshot-page.js";
import { serveStream } from "./pages/stream-page.js";

/** Everything that the peer port answers. Source: etcd's newPeerHandler and rafthttp's Handler. */
export function createPeerHandler(pages: PeerPages): RequestListener {
  return (request, response) => {
    // A caller that goes away is noticed where its bytes are read or written.
    request.on("error", () => {});
    response.on("error", () => {});
    const path = (request.url ?? "/").split("?", 1)[0]!;
    route(pages, path, { request, response });
  };
}

function route(pages: PeerPages, path: string, exchange: Exchange): void {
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
