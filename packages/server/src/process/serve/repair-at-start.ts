// What a node adds to the repair of its member's store: sources, and showing that it goes on.

import type { RepairHost, RunningRepair } from "../../operations/repair/open-or-repair.ts";
import type { Config } from "../../shared/config/config.ts";
import { parseInitialCluster } from "../../shared/config/initial-cluster.ts";
import { hrefsOf } from "../../shared/config/listen-url.ts";
import type { HttpHandler, HttpRequest, HttpResponse } from "../../shared/http/handler.ts";
import { respondError } from "../../shared/http/respond.ts";
import { serverLimits } from "../../shared/limits.ts";
import type { ConversionDisplay } from "./convert-at-start.ts";

export interface NodeRepairOptions {
  readonly config: Config;
  readonly archive: RepairHost["archive"];
  readonly display: ConversionDisplay | undefined;
  /** Called once, when the first repair begins. The node must then serve its ports. */
  readonly onBegin: () => void;
}

export class NodeRepair implements RepairHost {
  readonly peerUrls: readonly string[];
  readonly archive: RepairHost["archive"];
  readonly #options: NodeRepairOptions;
  readonly #waiting = new Map<HttpRequest, HttpResponse>();
  #running: RunningRepair | undefined;
  #hasBegun = false;

  constructor(options: NodeRepairOptions) {
    this.#options = options;
    this.archive = options.archive;
    // A member that has a WAL starts with any --initial-cluster, also an invalid one.
    const { initialCluster, joinUrls } = options.config.clustering;
    const parsed = parseInitialCluster(initialCluster);
    const members = parsed.kind === "ok" ? parsed.members : [];
    this.peerUrls = hrefsOf([...joinUrls, ...members.flatMap(({ peerUrls }) => peerUrls)]);
  }

  /** The repair that is going on. */
  get running(): RunningRepair | undefined {
    return this.#running;
  }

  readonly onRepair = (repair: RunningRepair | undefined): void => {
    const { config, display, onBegin } = this.#options;
    const isNew = this.#running === undefined;
    this.#running = repair;
    if (!this.#hasBegun) onBegin();
    this.#hasBegun = true;
    const store = `the store of ${config.member.dataDir}`;
    if (repair === undefined) display?.show("finished", `The repair of ${store} has ended`);
    else if (isNew) display?.show("begun", `Repairing ${store}: ${repair.reason}`);
    else display?.show("running", `Repairing: ${repair.status}`);
  };

  /** For the requests that need the member. They wait, as connections do at any start. */
  readonly defer: HttpHandler = (request, response) => {
    if (this.#waiting.size >= serverLimits.earlyConnectionsMax) {
      respondError(response, 503, "this member is repairing its store");
      return;
    }
    this.#waiting.set(request, response);
    response.on("close", () => this.#waiting.delete(request));
  };

  /** Passes the deferred requests on. */
  resume(handler: HttpHandler): void {
    for (const [request, response] of this.#waiting) handler(request, response);
    this.#waiting.clear();
  }
}
