import { isUtf8 } from "node:buffer";
import { apiError } from "@kvorum/api";
import type { Method, StatusCode } from "@kvorum/grpc";
import type { Metrics } from "../../../shared/observe/metrics.ts";

/** Counts one method's calls. */
export interface MethodObserver {
  /**
   * @param clientVersion the metadata "client-api-version" @throws ApiError if it is not valid
   * UTF-8
   */
  begun(clientVersion: string | undefined): void;
  received(): void;
  sent(count: number): void;
  ended(code: StatusCode, tookMs: number): void;
  /** The call ended before it had begun, as most do that time out under overload. */
  dropped(code: StatusCode): void;
}

export interface CallMetricsOptions {
  readonly metrics: Metrics;
}

type Kind = Method["kind"];

/** Limits the distinct client versions in the metrics' labels, since clients choose the text. */
const CLIENT_VERSIONS_MAX = 64;
const CLIENT_VERSION_BYTES_MAX = 64;

/** The label for versions beyond those limits. */
const OTHER_VERSION = "other";

/** The label for a client that sends no version. */
const UNKNOWN_VERSION = "unknown";

/** The metrics of every gRPC method. */
export class CallMetrics {
  readonly #options: CallMetricsOptions;
  /** Kind and version -> the counter of such calls. */
  readonly #versions: Record<Kind, Map<string, { value: number }>> = {
    unary: new Map(),
    stream: new Map(),
  };

  constructor(options: CallMetricsOptions) {
    this.#options = options;
  }

  /** @param path "/package.Service/Method" */
  observerOf(path: string, kind: Kind): MethodObserver {
    const { metrics } = this.#options;
    const counters = metrics.grpc.method(path);
    const type = REQUEST_TYPES.get(path);
    const durations = type === undefined ? undefined : metrics.requests.request(type);
    return {
      begun: (clientVersion) => {
        if (counters !== undefined) {
          counters.started++;
          if (kind === "unary") counters.messagesReceived++;
        }
        this.#countVersion(kind, clientVersion);
      },
      dropped: (code) => {
        if (counters === undefined) return;
        counters.started++;
        counters.handled[code]!++;
      },
      received: () => {
        if (counters !== undefined) counters.messagesReceived++;
      },
      sent: (count) => {
        if (counters !== undefined) counters.messagesSent += count;
      },
      ended: (code, tookMs) => {
        if (counters !== undefined) {
          counters.handled[code] = (counters.handled[code] ?? 0) + 1;
          // A status alone counts as a message, as in etcd.
          if (kind === "unary") counters.messagesSent++;
          counters.handlingSeconds?.observe(tookMs / 1000);
        }
        if (code === 0) durations?.succeeded(tookMs / 1000);
        else durations?.failed(tookMs / 1000);
      },
    };
  }

  #countVersion(kind: Kind, version = UNKNOWN_VERSION): void {
    const cells = this.#versions[kind];
    let cell = cells.get(version);
    if (cell === undefined) {
      // Metadata strings hold one byte per character.
      const bytes = Buffer.from(version, "latin1");
      if (!isUtf8(bytes)) throw apiError("invalidClientApiVersion");
      const isOwn = cells.size < CLIENT_VERSIONS_MAX && bytes.length <= CLIENT_VERSION_BYTES_MAX;
      const label = isOwn ? bytes.toString() : OTHER_VERSION;
      cell = this.#options.metrics.labelled.clientRequests.cell(label, kind);
      if (isOwn) cells.set(version, cell);
    }
    cell.value++;
  }
}

/** A call's type in etcd_server_request_duration_seconds: the Go name of its proposal field. */
const REQUEST_TYPES: ReadonlyMap<string, string> = new Map([
  ["/etcdserverpb.KV/Compact", "Compaction"],
  ...["Range", "Put", "DeleteRange", "Txn"].map(named("KV")),
  ...["LeaseGrant", "LeaseRevoke"].map(named("Lease")),
  ["/etcdserverpb.Maintenance/Alarm", "Alarm"],
  ...["AuthEnable", "AuthDisable", "AuthStatus", "Authenticate"].map(named("Auth")),
  ...[
    "UserAdd",
    "UserGet",
    "UserList",
    "UserDelete",
    "UserChangePassword",
    "UserGrantRole",
    "UserRevokeRole",
    "RoleAdd",
    "RoleGet",
    "RoleList",
    "RoleDelete",
    "RoleGrantPermission",
    "RoleRevokePermission",
  ].map((name): [string, string] => [`/etcdserverpb.Auth/${name}`, `Auth${name}`]),
]);

function named(service: string): (name: string) => [string, string] {
  return (name) => [`/etcdserverpb.${service}/${name}`, name];
}
