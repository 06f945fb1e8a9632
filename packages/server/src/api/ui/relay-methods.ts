import { etcdserverpb, kvorumpb, v3electionpb, v3lockpb } from "@kvorum/api";
import type { Relay, RelayedStream } from "@kvorum/client/relay";
import type {
  Metadata,
  Method,
  MethodTable,
  StatusCode,
  StreamCall,
  UnaryCall,
} from "@kvorum/grpc";
import { HISTORY } from "../rpc/watch/watch-history.ts";

const SERVICES = [
  etcdserverpb.KVDefinition,
  etcdserverpb.WatchDefinition,
  etcdserverpb.LeaseDefinition,
  etcdserverpb.ClusterDefinition,
  etcdserverpb.MaintenanceDefinition,
  etcdserverpb.AuthDefinition,
  v3electionpb.ElectionDefinition,
  v3lockpb.LockDefinition,
  kvorumpb.DiagnosticsDefinition,
];

/** Methods that are safe to retry on another endpoint, whatever happened on the first. */
const READS =
  /\/(Range|Status|AuthStatus|HashKV|Hash|Leader|\w+(List|Get)|Lease(TimeToLive|Leases))$|^\/kvorumpb\.Diagnostics\//;

export interface RelayMethodsOptions {
  readonly relay: Relay;
  /** The metadata to forward, given that of the incoming call. */
  readonly metadata: (given: Metadata) => Readonly<Record<string, string>>;
}

/** Every method of the API, each forwarding its calls as raw bytes. */
export function relayMethods(options: RelayMethodsOptions): MethodTable {
  const table = new Map<string, Method>();
  for (const { fullName, methods } of SERVICES) {
    for (const { name, requestStream, responseStream } of Object.values(methods)) {
      const path = `/${fullName}/${name}`;
      table.set(
        path,
        requestStream || responseStream
          ? { kind: "stream", open: (call) => relayStream(options, call) }
          : { kind: "unary", handle: (call, message) => relayOne(options, call, message) },
      );
    }
  }
  return table;
}

function relayOne(options: RelayMethodsOptions, call: UnaryCall, message: Buffer): void {
  const { path } = call;
  const gone = new AbortController();
  call.onCancel = () => gone.abort();
  const relayed = { path, metadata: options.metadata(call.metadata), signal: gone.signal };
  options.relay.unary(relayed, message, READS.test(path) ? "read" : "write").then(
    (response) => call.respond(response),
    (error: unknown) => failWith(options, call, error),
  );
}

/** The incoming call is paused until the outgoing stream is open. */
function relayStream(options: RelayMethodsOptions, call: StreamCall): void {
  let far: RelayedStream | undefined;
  call.pause();
  call.onMessage = (message) => {
    if (far?.write(message) === false) call.pause();
  };
  // A watch outlives a half-close, but etcd's grpc-proxy would end it, so don't forward one.
  call.onHalfClose = () => {
    if (call.path !== "/etcdserverpb.Watch/Watch") far?.halfClose();
  };
  call.onCancel = () => far?.cancel();
  call.onDrain = () => far?.resume();
  options.relay.stream({ path: call.path, metadata: options.metadata(call.metadata) }).then(
    (opened) => {
      far = opened;
      opened.onMetadata = ({ [HISTORY]: token }) => {
        if (token !== undefined) call.sendMetadata(HISTORY, token.toString());
      };
      opened.onMessage = (message) => {
        if (!call.write(message)) opened.pause();
      };
      opened.onDrain = () => call.resume();
      opened.onEnd = (error) => (error ? failWith(options, call, error) : call.end());
      if (call.cancelled) opened.cancel();
      else call.resume();
    },
    (error: unknown) => failWith(options, call, error),
  );
}

function failWith({ relay }: RelayMethodsOptions, call: UnaryCall | StreamCall, cause: unknown) {
  const { grpcCode, message } = relay.errorOf(cause);
  call.fail(grpcCode as StatusCode, message);
}
