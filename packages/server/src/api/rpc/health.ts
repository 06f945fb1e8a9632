import { decodeMessage, healthpb } from "@kvorum/api";
import { type Method, Status } from "@kvorum/grpc";
import { onRequest } from "./call/on-request.ts";

const { HealthCheckRequest, HealthCheckResponse, HealthListRequest, HealthListResponse } = healthpb;
const { SERVING, SERVICE_UNKNOWN } = healthpb.HealthCheckResponse_ServingStatus;

/** The name of the only service that is reported: the whole server. */
const SERVER = "";

/**
 * grpc.health.v1.Health. A member that responds is always serving, even during a defragmentation.
 */
export function healthMethods(): [string, Method][] {
  return [
    [
      "/grpc.health.v1.Health/Check",
      {
        kind: "unary",
        handle: (call, message) => {
          if (asksForServer(message)) call.respond(encodeStatus(SERVING));
          else call.fail(Status.NOT_FOUND, "unknown service");
        },
      },
    ],
    [
      "/grpc.health.v1.Health/List",
      {
        kind: "unary",
        handle: (call, message) => {
          decodeMessage(HealthListRequest, message);
          const statuses = { [SERVER]: { status: SERVING } };
          call.respond(HealthListResponse.encode({ statuses }).finish());
        },
      },
    ],
    [
      "/grpc.health.v1.Health/Watch",
      {
        kind: "stream",
        open: (call) =>
          onRequest(call, (message) => {
            call.write(encodeStatus(asksForServer(message) ? SERVING : SERVICE_UNKNOWN));
          }),
      },
    ],
  ];
}

function asksForServer(request: Buffer): boolean {
  return decodeMessage(HealthCheckRequest, request).service === SERVER;
}

function encodeStatus(status: healthpb.HealthCheckResponse_ServingStatus): Uint8Array {
  return HealthCheckResponse.encode({ status }).finish();
}
