import {
  type handleBidiStreamingCall,
  type handleServerStreamingCall,
  type handleUnaryCall,
  Server,
  ServerCredentials,
  type ServiceDefinition,
  status,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { etcdserverpb } from "@kvorum/api";
import { reservePort } from "@kvorum/base/testing";

/** A server for tests that responds as a test says. */
export interface FakeServer {
  readonly endpoint: string;
  /** Ends every connection at once. */
  stop(): void;
}

type Unary<Request, Response> = handleUnaryCall<Request, Response>;
type Bidi<Request, Response> = handleBidiStreamingCall<Request, Response>;

export interface FakeHandlers {
  readonly leaseGrant?: Unary<etcdserverpb.LeaseGrantRequest, etcdserverpb.LeaseGrantResponse>;
  readonly leaseRevoke?: Unary<etcdserverpb.LeaseRevokeRequest, etcdserverpb.LeaseRevokeResponse>;
  readonly txn?: Unary<etcdserverpb.TxnRequest, etcdserverpb.TxnResponse>;
  readonly range?: Unary<etcdserverpb.RangeRequest, etcdserverpb.RangeResponse>;
  readonly rangeStream?: handleServerStreamingCall<
    etcdserverpb.RangeRequest,
    etcdserverpb.RangeStreamResponse
  >;
  readonly put?: Unary<etcdserverpb.PutRequest, etcdserverpb.PutResponse>;
  readonly deleteRange?: Unary<etcdserverpb.DeleteRangeRequest, etcdserverpb.DeleteRangeResponse>;
  readonly watch?: Bidi<etcdserverpb.WatchRequest, etcdserverpb.WatchResponse>;
  readonly leaseKeepAlive?: Bidi<
    etcdserverpb.LeaseKeepAliveRequest,
    etcdserverpb.LeaseKeepAliveResponse
  >;
  readonly authenticate?: Unary<
    etcdserverpb.AuthenticateRequest,
    etcdserverpb.AuthenticateResponse
  >;
  readonly userAdd?: Unary<etcdserverpb.AuthUserAddRequest, etcdserverpb.AuthUserAddResponse>;
}

const SERVICES = [
  etcdserverpb.KVDefinition,
  etcdserverpb.WatchDefinition,
  etcdserverpb.LeaseDefinition,
  etcdserverpb.AuthDefinition,
];

/** Starts a server on this machine, by default on a free port. */
export async function startFakeServer(handlers: FakeHandlers, at?: string): Promise<FakeServer> {
  const endpoint = at ?? (await deadEndpoint());
  const server = new Server();
  for (const { fullName, methods } of SERVICES) {
    const definition: Record<string, ServiceDefinition[string]> = {};
    const implementation: UntypedServiceImplementation = {};
    for (const [name, one] of Object.entries(methods)) {
      const handler = handlers[name as keyof FakeHandlers];
      if (handler === undefined) continue;
      const { requestType, responseType } = one as AnyMethod;
      definition[name] = {
        path: `/${fullName}/${one.name}`,
        requestStream: one.requestStream,
        responseStream: one.responseStream,
        requestSerialize: (value) => Buffer.from(requestType.encode(value).finish()),
        requestDeserialize: (bytes) => requestType.decode(bytes),
        responseSerialize: (value) => Buffer.from(responseType.encode(value).finish()),
        responseDeserialize: (bytes) => responseType.decode(bytes),
      };
      implementation[name] = handler as UntypedServiceImplementation[string];
    }
    if (Object.keys(definition).length > 0) server.addService(definition, implementation);
  }
  await new Promise<void>((resolve, reject) => {
    const credentials = ServerCredentials.createInsecure();
    server.bindAsync(endpoint, credentials, (error) => {
      if (error) reject(error);
      else resolve();
    });
  });
  return { endpoint, stop: () => server.forceShutdown() };
}

interface AnyCodec {
  encode(value: unknown): { finish(): Uint8Array };
  decode(bytes: Uint8Array): unknown;
}
interface AnyMethod {
  readonly requestType: AnyCodec;
  readonly responseType: AnyCodec;
}

/** An endpoint on which nothing listens, unless the test starts a server there. */
export async function deadEndpoint(): Promise<string> {
  return `127.0.0.1:${await reservePort()}`;
}

/** A header as a server sends it. */
export function headerAt(revision: number): etcdserverpb.ResponseHeader {
  return { clusterId: 1n, memberId: 2n, revision, raftTerm: 3 };
}

/** Ends a stream as a server does that goes away: the client sees UNAVAILABLE. */
export function breakStream(stream: { emit(event: "error", error: Error): boolean }): void {
  stream.emit("error", Object.assign(new Error("gone"), { code: status.UNAVAILABLE }));
}
